/** Auto-configuration, {@link io.github.ticketinggo.spring.Locked} and a lock registry, for Spring Boot 3 and 4. */
@NullMarked
package io.github.ticketinggo.spring;

import org.jspecify.annotations.NullMarked;
