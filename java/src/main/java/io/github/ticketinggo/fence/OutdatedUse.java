package io.github.ticketinggo.fence;

/**
 * What follows if a transaction saves an outdated detached entity unchanged, or never loads it again. It may have decided on old
 * values, but it may as well have saved an edit or used only the ID. Changing the entity after the fence is always rejected.
 */
enum OutdatedUse {
    REJECT, WARN, ALLOW
}
