/**
 * Locks, reservations and semaphores on Ticketing's HTTP API. Start with {@link io.github.ticketinggo.Ticketing}, and use
 * {@link io.github.ticketinggo.InMemoryTicketing} in tests.
 */
@NullMarked
package io.github.ticketinggo;

import org.jspecify.annotations.NullMarked;
