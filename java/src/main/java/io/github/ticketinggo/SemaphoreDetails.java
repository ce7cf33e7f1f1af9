package io.github.ticketinggo;

import java.util.Optional;

/** All that buyers may know about a semaphore, from one response. Unlike the record {@link SemaphoreStatus}, it grows with the API. */
public final class SemaphoreDetails {
    private final SemaphoreStatus status;
    private final Fields body;

    SemaphoreDetails(Fields body) {
        this.status = SemaphoreStatus.of(body);
        this.body = body;
    }

    /** Returns the state and the counts. */
    public SemaphoreStatus status() {
        return status;
    }

    /** Returns the operator's text for those who wait, in every state. */
    public Optional<String> message() {
        return body.text("message");
    }

    /** Reports whether those who arrive before the opening are served in random order. */
    public boolean shuffle() {
        return body.flag("shuffle").orElse(false);
    }

    /** Reports whether admissions are held below the rate, because the shop is or was slow. */
    public boolean braking() {
        return body.flag("braking").orElse(false);
    }

    /** Returns how many of the waiters were passed over while absent. */
    public int away() {
        return body.integer("away").orElse(0);
    }

    @Override
    public String toString() {
        return Json.write(body.values());
    }
}
