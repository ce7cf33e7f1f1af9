/** What the packages of this library share. It is no part of the API, and may change in any release. */
@NullMarked
package io.github.ticketinggo.internal;

import org.jspecify.annotations.NullMarked;
