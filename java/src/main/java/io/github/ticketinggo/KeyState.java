package io.github.ticketinggo;

/** The result of {@link Ticketing#lookup}. */
public enum KeyState {
    /** Anyone can take the key. */
    FREE,
    /** The key is granted. */
    HELD,
    /** The key is kept for a waiter. */
    QUEUED
}
