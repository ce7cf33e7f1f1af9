package io.github.ticketinggo;

import java.util.Set;
import java.util.function.Consumer;

/**
 * Decides when to dial a stream, and when calls are single requests instead. It has no I/O, clock or lock. client/RULES.md states
 * the rule, and all clients run client/testdata/fallback.json. Times are in seconds.
 */
final class Fallback {
    /** Of a dial, with its TLS handshake. */
    static final double CONNECT_SECONDS = 7;
    /** Of a dial that has connected, for the response. */
    static final double UPGRADE_SECONDS = 2;
    /** The endings of a single request that have no status. Its caller's leaving counts as a timeout. */
    static final int FAILED = -1;
    static final int TIMED_OUT = -2;
    static final double NEVER = Double.POSITIVE_INFINITY;

    private static final double ALREADY = Double.NEGATIVE_INFINITY;
    /** A dial is overdue after this time, or after one of this many parts of a call's limit if that is less. */
    private static final double PATIENCE_SECONDS = 0.5;
    private static final int LIMIT_PARTS = 3;
    /** Between dials. */
    private static final double MAX_SPACING_SECONDS = 2;
    /** Until the next trial, after a failure that may pass, and after any other. */
    private static final double BRIEF_SECONDS = 1;
    private static final double LASTING_SECONDS = 60;
    /** Of trials that get 5xx, after which that failure counts as lasting. */
    private static final double PERSISTENT_SECONDS = 5;
    /** The statuses which show that single requests reach the API. */
    private static final Set<Integer> SERVED = Set.of(200, 201, 202, 204, 404, 409, 410);
    private static final int UNAUTHORIZED = 401;

    enum Way { WAIT, OLD, PROBE, SINGLE }

    /** What a call does next. One that waits asks again at {@code until}, and whenever a dial or a probe ends. */
    record Step(Way way, boolean dials, double until) {}

    /** What follows a single request: nothing, a trial, or the failure of the calls that wait. */
    enum Reaction { NOTHING, TRIAL, FAIL }

    private final Consumer<String> warning;
    private boolean warned;
    private boolean hasWorked;
    private boolean singly;
    /** Of a refusal. Its warning awaits a single request that is served. */
    private String cause = "";
    private double nextTrial = ALREADY;
    private double failingSince = NEVER;
    /** It is {@link #ALREADY} once a dial has failed, so that every call finds it overdue. */
    private double firstDial;
    private double nextDial;
    private double spacing;
    private double nextProbe;
    private double trialConnected;

    /** The warning is given at most once, with its cause. */
    Fallback(Consumer<String> warning) {
        this.warning = warning;
        startOver();
    }

    /** Returns how long a call with this limit waits for a dial before it looks for another way. */
    static double patience(double limit) {
        return Math.min(PATIENCE_SECONDS, limit / LIMIT_PARTS);
    }

    boolean hasFallenBack() {
        return singly;
    }

    /** Directs a call that finds no current stream. The limit is the whole time that its attempt has for connecting. */
    Step route(double now, double limit, boolean urgent, boolean hasOld) {
        if (singly) {
            return new Step(Way.SINGLE, false, NEVER);
        }
        boolean dials = now >= nextDial;
        if (dials) {
            firstDial = Math.min(firstDial, now);
            nextDial = now + spacing;
            spacing = Math.min(2 * spacing, MAX_SPACING_SECONDS);
        }
        double patience = patience(limit);
        double overdue = firstDial + patience;
        if (now < overdue) {
            return new Step(Way.WAIT, dials, overdue);
        }
        if (hasOld) {
            return new Step(Way.OLD, dials, NEVER);
        }
        double trialOverdue = trialConnected + patience;
        if (urgent || now >= trialOverdue) {
            return new Step(Way.SINGLE, dials, NEVER);
        }
        if (now >= nextProbe) {
            nextProbe = now + limit;
            return new Step(Way.PROBE, dials, NEVER);
        }
        return new Step(Way.WAIT, dials, Math.min(nextDial, Math.min(nextProbe, trialOverdue)));
    }

    /** Records a new stream. The other dials are closed, and not reported. */
    void opened() {
        singly = false;
        cause = "";
        nextTrial = ALREADY;
        failingSince = NEVER;
        startOver();
    }

    /** Records the first line of a stream. */
    void delivered() {
        hasWorked = true;
    }

    /** Records a stream that has failed a call before it delivered any line. Report each stream once. */
    void barren(double now) {
        if (hasWorked) { // the server may have frozen just after the upgrade
            hasWorked = false;
        } else {
            fallBack(now + BRIEF_SECONDS);
        }
    }

    /** Records that a trial has its connection. */
    void trialConnected(double now) {
        trialConnected = now;
    }

    /** Records a dial that has failed to connect, other than by a timeout. The calls that wait fail with it. */
    void unreachable(double now, boolean trial) {
        startOver();
        if (trial) {
            nextTrial = now + BRIEF_SECONDS;
        }
    }

    /** Records a dial that has connected, and then got no response. */
    void unanswered(double now, String failure, boolean trial) {
        firstDial = ALREADY;
        if (trial) {
            giveUp(now, "the upgrade failed: " + failure);
        }
    }

    /** Records the response to an upgrade that has opened no stream. */
    void refused(double now, int status, boolean trial) {
        String reason = "the upgrade got HTTP " + status;
        boolean mayPass = isOutage(status) || status == Response.TOO_MANY_REQUESTS;
        if (status == UNAUTHORIZED) {
            fallBack(now + LASTING_SECONDS);
        } else if (mayPass && trial) {
            fallBack(now + BRIEF_SECONDS);
            failingSince = status >= Response.SERVER_ERROR ? Math.min(failingSince, now) : NEVER;
            if (now >= failingSince + PERSISTENT_SECONDS) {
                giveUp(now, reason);
            }
        } else if (mayPass) {
            firstDial = ALREADY;
        } else if (trial) {
            giveUp(now, reason);
        } else {
            fallBack(now + LASTING_SECONDS);
            cause = reason;
        }
    }

    /** Records a single request that {@link #route} has ordered. Its ending is a status, {@link #FAILED} or {@link #TIMED_OUT}. */
    Reaction judge(double now, int ending, boolean probe) {
        if (probe) {
            nextProbe = ALREADY;
        }
        if (firstDial == NEVER && !singly) { // a stream has opened meanwhile
            return Reaction.NOTHING;
        }
        if (SERVED.contains(ending)) {
            return served(now);
        }
        if (ending == FAILED || isOutage(ending)) {
            failingSince = NEVER;
            return probe ? Reaction.FAIL : Reaction.NOTHING;
        }
        return Reaction.NOTHING;
    }

    private static boolean isOutage(int status) {
        return status == Response.REQUEST_TIMEOUT || status >= Response.SERVER_ERROR;
    }

    private Reaction served(double now) {
        if (!cause.isEmpty()) {
            warn(cause);
        }
        if (now < nextTrial) {
            return Reaction.NOTHING;
        }
        nextTrial = now + CONNECT_SECONDS + UPGRADE_SECONDS;
        return Reaction.TRIAL;
    }

    private void startOver() {
        firstDial = NEVER;
        nextDial = ALREADY;
        spacing = PATIENCE_SECONDS;
        nextProbe = ALREADY;
        trialConnected = NEVER;
    }

    private void fallBack(double trialDue) {
        singly = true;
        nextTrial = trialDue;
    }

    private void giveUp(double now, String reason) {
        fallBack(now + LASTING_SECONDS);
        warn(reason);
    }

    private void warn(String reason) {
        if (!warned) {
            warned = true;
            warning.accept(reason);
        }
    }
}
