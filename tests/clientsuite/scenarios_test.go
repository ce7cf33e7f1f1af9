package clientsuite

import "net/http"

// scenario is one test of a client. client/RULES.md says which rules it checks.
type scenario struct {
	name     string
	play     func(*stage)
	recipes  bool     // it also applies to the recipes
	frozen   bool     // the server's clock moves only when the scenario advances it, so a stall costs no waiter its position
	slow     bool     // it waits for so long that -short leaves it out
	punctual bool     // it does not apply to a client with a margin
	streams  bool     // it applies only to a client with streams, and is played once
	once     bool     // its subject lies above the transport, so it is not repeated singly or with a pool
	settings []string // of the daemon
}

var scenarios = []scenario{
	{name: "redirect", play: redirect, recipes: true},
	{name: "redirected-release", play: redirectedRelease},
	{name: "cut-replies", play: cutReplies, recipes: true, frozen: true},
	{name: "bad-gateway", play: gatewayErrors, recipes: true, frozen: true, slow: true},
	{name: "dead-address", play: deadAddress},
	{name: "unreachable", play: unreachable, slow: true},
	{name: "lock-port", play: lockPort},
	{name: "missing-tls", play: missingTLS},
	{name: "untrusted-certificate", play: untrustedCertificate, recipes: true},
	{name: "ambient-proxy", play: ambientProxy, recipes: true},
	{name: "lost-then-unreachable", play: lostThenUnreachable, slow: true},
	{name: "silent-connections", play: silentConnections, recipes: true, frozen: true, slow: true},
	{name: "busy-creation", play: busyCreation},
	{name: "rate-limit", play: rateLimited, recipes: true, frozen: true},
	{name: "foreign-pages", play: foreignPages},
	{name: "media-type", play: mediaType},

	{name: "continuous-polls", play: continuousPolls, frozen: true},
	{name: "long-retry-after", play: longRetryAfter, once: true, recipes: true, frozen: true},
	{name: "slow-replies", play: slowReplies, frozen: true, slow: true},
	{name: "late-grant", play: lateGrant, once: true},
	{name: "late-permit", play: latePermit, once: true, slow: true},
	{name: "lost-permit", play: lostPermit, once: true, slow: true},
	{name: "two-requests", play: twoRequests, frozen: true},
	{name: "late-creation-grant", play: lateCreationGrant},
	{name: "ended-in-creation", play: endedInCreation, once: true},
	{name: "dead-waiters", play: deadWaiters, recipes: true, frozen: true},
	{name: "low-lease-limit", play: lowLeaseLimit, once: true, settings: []string{"MAX_RESERVATION_LEASE=2"}},
	{name: "long-outage", play: longOutage, once: true, recipes: true, slow: true},

	{name: "plain", play: plain},
	{name: "failing-block", play: failingBlock, once: true},
	{name: "renewal", play: renewal, slow: true},
	{name: "lost-lease", play: lostLease, once: true},
	{name: "deadline-in-queue", play: deadlineInQueue},
	{name: "canceled-in-queue", play: canceledInQueue},
	{name: "outage-in-queue", play: outageInQueue, once: true, frozen: true},
	{name: "deadline-in-silence", play: deadlineInSilence},
	{name: "lost-creation", play: lostCreation, recipes: true},
	{name: "lost-then-busy", play: lostThenBusy, once: true},
	{name: "late-creation", play: lateCreation},
	{name: "release-outage", play: releaseOutage},
	{name: "close", play: closeWaits},

	{name: "server-ends-wait", play: serverEndsWait},
	{name: "punctual-holds", play: punctualHolds, punctual: true},
	{name: "ignored-leave", play: ignoredLeave},
	{name: "lost-leave", play: lostLeave},
	{name: "wait-too-long", play: waitTooLong, once: true},
	{name: "silent-member", play: silentMember, slow: true},
	{name: "leaving-buyers", play: leavingBuyers},

	{name: "ended", play: ended},
	{name: "removed-waiter", play: removedWaiter, once: true, recipes: true},
	{name: "lost-at-release", play: lostAtRelease},
	{name: "lost-blocks", play: lostBlocks, once: true},
	{name: "loss-after-commit", play: lossAfterCommit, once: true, slow: true},
	{name: "forgotten", play: forgotten, once: true},
	{name: "repeated-release", play: repeatedRelease, once: true},
	{name: "expired-after-block", play: expiredAfterBlock, once: true, slow: true},
	{name: "change", play: change, settings: []string{"FIRST_TOKEN=1"}},
	{name: "changed-cart", play: changedCart, once: true},
	{name: "abandoned-creation", play: abandonedCreation},
	{name: "stale-token", play: staleToken, once: true, settings: []string{"FIRST_TOKEN=1"}},
	{name: "long-ids", play: longIDs},
	{name: "semaphores", play: semaphores, once: true},
	{name: "fields", play: fields},

	{name: "seat-map", play: seatMap},
	{name: "forgotten-map", play: forgottenMap},
	{name: "incomplete-map", play: incompleteMap},
	{name: "large-map", play: largeMap},
	{name: "raw-pick", play: rawPick},
	{name: "best-seats", play: bestSeats, once: true},
	{name: "overtaken-pick", play: overtakenPick, once: true, frozen: true},
	{name: "retired-cart", play: retiredCart, once: true, frozen: true},
	{name: "retired-in-outage", play: retiredInOutage, once: true, slow: true},
	{name: "retired-cart-ends", play: retiredCartEnds, once: true, slow: true},

	{name: "late-replies", play: lateReplies},
	{name: "no-lease", play: noLease, slow: true},
	{name: "late-renewal", play: lateRenewal, slow: true},
	{name: "late-first-reply", play: lateFirstReply, slow: true},
	{name: "late-second-poll", play: lateSecondPoll, once: true, slow: true},
	{name: "suspended-holder", play: suspendedHolder, slow: true},
	{name: "expired-cart", play: expiredCart, once: true},

	{name: "every-redirect", play: everyRedirect},
	{name: "similar-pages", play: similarPages},
	{name: "similar-endings", play: similarEndings},
	{name: "similar-statuses", play: similarStatuses},
	{name: "similar-semaphores", play: similarSemaphores, once: true},
	{name: "reused-id", play: reusedID, once: true},
	{name: "last-release", play: lastRelease, slow: true},

	{name: "streamed-calls", play: streamedCalls, streams: true, frozen: true},
	{name: "upgrade-404", play: refusedUpgrade(http.StatusNotFound), streams: true},
	{name: "upgrade-426", play: refusedUpgrade(http.StatusUpgradeRequired), streams: true},
	{name: "upgrade-200", play: refusedUpgrade(http.StatusOK), streams: true},
	{name: "busy-upgrade", play: busyUpgrade, streams: true},
	{name: "closed-upgrade", play: closedUpgrade, streams: true},
	{name: "silent-upgrade", play: silentUpgrade, streams: true, slow: true},
	{name: "silent-upgrade-in-queue", play: silentUpgradeInQueue, streams: true, frozen: true},
	{name: "frozen-member", play: frozenMember, streams: true, slow: true},
	{name: "frozen-crowd", play: frozenCrowd, streams: true, frozen: true, slow: true},
	{name: "hung-dial", play: hungDial, streams: true},
	{name: "old-stream", play: oldStream, streams: true},
	{name: "failing-upgrades", play: failingUpgrades, streams: true, slow: true},
	{name: "broken-stream", play: brokenStream, streams: true},
	{name: "bye", play: bye, streams: true},
	{name: "lone-cancellation", play: loneCancellation, streams: true, slow: true},
}
