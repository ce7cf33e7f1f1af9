package io.github.ticketinggo.fence;

/** Which uses of an outdated detached entity fail a transaction. Changing the entity after the fence always does. */
enum OutdatedUse {
    /** Saving it unchanged, and never loading it again, because the method may have decided on old values. */
    REJECT,
    /** Never loading it again. Saving it only warns, because it may carry an edit. */
    WARN,
    /** No other. Saving it warns. */
    ALLOW
}
