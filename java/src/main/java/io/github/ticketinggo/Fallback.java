package io.github.ticketinggo;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Decides when an endpoint gets single requests instead of new streams. */
final class Fallback {
    /** The longest wait for the response to an upgrade. */
    private static final Duration UPGRADE_TIME = Duration.ofMillis(500);
    /** An upgrade gets one of this many parts of an attempt's time. The rest is for a single request. */
    private static final int ATTEMPT_PARTS = 3;
    /** A shorter silence may be that of a slow network. */
    private static final Duration CONCLUSIVE_TIME = Duration.ofMillis(250);
    /** How long single requests are sent after a failure that may pass, and after any other. */
    private static final Duration BRIEF = Duration.ofSeconds(1);
    private static final Duration LASTING = Duration.ofSeconds(60);
    /** The statuses which show that single requests reach the API. */
    private static final Set<Integer> SERVED = Set.of(200, 201, 202, 204, 404, 409, 410);
    /** The refusals below 500 that may pass. After a 101, the stream has ended at once. */
    private static final Set<Integer> PASSING = Set.of(101, 408, 429);
    private static final int UNAUTHORIZED = 401;

    private final Endpoint endpoint;

    // Guarded by this.
    /** Absent while streams open. */
    private @Nullable Deadline pause;
    /** Doubles with each trial, until a stream opens. */
    private Duration inconclusivePause = BRIEF;
    /** Awaits the outcome of a single request. */
    private String cause = "";
    private boolean wasSilent;
    private boolean logged;

    Fallback(Endpoint endpoint) {
        this.endpoint = endpoint;
    }

    /** Returns how long an upgrade may take, if its attempt can spare this much time. */
    static Duration patience(Duration spare) {
        return Durations.min(UPGRADE_TIME, spare.dividedBy(ATTEMPT_PARTS));
    }

    /** Reports whether to ask for a stream. After a failure, only one caller does. */
    synchronized boolean permitsUpgrade() {
        if (pause == null) {
            return true;
        }
        if (!pause.passed()) {
            return false;
        }
        pause = Deadline.after(BRIEF);
        inconclusivePause = Durations.min(inconclusivePause.multipliedBy(2), LASTING);
        return true;
    }

    synchronized void opened() {
        pause = null;
        inconclusivePause = BRIEF;
        cause = "";
    }

    /** Records the response to an upgrade that has opened no stream. */
    void refused(int status) {
        if (PASSING.contains(status) || status >= Response.SERVER_ERROR) {
            failed();
        } else {
            last(status == UNAUTHORIZED ? "" : "the upgrade got HTTP " + status, false);
        }
    }

    void timedOut(Duration patience) {
        if (patience.compareTo(CONCLUSIVE_TIME) < 0) {
            abandoned();
        } else {
            unanswered("timed out");
        }
    }

    /** Records an upgrade without a usable response. */
    void unanswered(String failure) {
        last("the upgrade failed: " + failure, true);
    }

    /** Records an upgrade that its caller could not wait for. Such callers must get past a silent proxy, too. */
    synchronized void abandoned() {
        pauseAtLeast(inconclusivePause);
    }

    /** Records a failure that may pass, such as a stream that fails a call before it has delivered any line. */
    synchronized void failed() {
        pauseAtLeast(BRIEF);
    }

    /** Takes the status of a single request that was sent instead of a call. */
    void singleAnswered(int status) {
        if (status >= Response.SERVER_ERROR) {
            singleUnanswered();
        }
        String reason = SERVED.contains(status) ? causeToLog() : "";
        if (!reason.isEmpty()) {
            String message = "no stream to {0}, because {1}; sending single requests, which cost more; see docs/STREAMS.md";
            System.getLogger(Ticketing.class.getName()).log(Level.WARNING, message, endpoint, reason);
        }
    }

    /** Records that the server is down, and not only its streams. */
    synchronized void singleUnanswered() {
        if (wasSilent && !cause.isEmpty()) {
            cause = "";
            pause = Deadline.after(BRIEF);
        }
    }

    private synchronized String causeToLog() {
        String reason = logged ? "" : cause;
        logged |= !cause.isEmpty();
        cause = "";
        return reason;
    }

    private synchronized void last(String reason, boolean silent) {
        pause = Deadline.after(LASTING);
        cause = reason;
        wasSilent = silent;
    }

    private synchronized void pauseAtLeast(Duration length) {
        pause = Deadline.after(pause == null ? length : Durations.max(pause.left(), length));
    }
}
