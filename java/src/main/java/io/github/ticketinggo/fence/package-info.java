/** Protects a database from a holder that outlives its lease. Start with {@link io.github.ticketinggo.fence.Fence}. */
@NullMarked
package io.github.ticketinggo.fence;

import org.jspecify.annotations.NullMarked;
