package php

import (
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
)

var holdCases = []programCase{
	{name: "named arguments", want: "seat-13,seat-12 integer true\ngave up\nsold\nHTTP 422:"},
	{
		name: "errors",
		want: "unavailable seat-12\nwait_timeout\nwait_timeout\ninvalid\ninvalid\nunknown_semaphore\nreleased 0\nnot_found released\n" +
			"TICKETING_CLIENT_TOKEN must be one line",
	},
	{
		name: "keys",
		want: `["12","9"]` + "\n" + `["13"] {"13":"held","12":"free"}` + "\na key must be a string or an integer, not float\n" +
			"a key must be a string or an integer, not null\na key must be valid UTF-8",
	},
	{
		name: "refusals",
		want: `others hold or wait for 'seat\'13', 'seat-12'; a cart cannot wait in line, but hold() can` + "\n" +
			"others hold or wait for 'seat-12'; to wait in line, pass queue: true\n" +
			"others hold or wait for 'seat-12'; the cart is unchanged\nno list has 2 consecutive available keys",
	},
	{name: "changed cart", want: "12,9\nconflict\nconflict\n12"},
	{name: "seat map", want: "true 2500,1 0"},
	{name: "foreign seat map", prepare: foreignPage, want: "unexpected_response"},
	{name: "clocks", want: "set back true\nsuspended 0", log: "the lease was lost"},
	{name: "large tokens", prepare: (*shop).LargeTokens, want: "9007199254740993 seat-2"},
	{name: "oversized token", prepare: oversizedToken, want: "the token does not fit an integer of 64 bits; tokens need a 64-bit PHP"},
	{name: "unknown change", prepare: (*shop).LoseChanges, want: "no_response 0\nseat-13 true", log: "has stopped answering: HTTP 502"},
	{name: "frozen member", prepare: frozenMember, want: "sold", log: "for the next address: Operation timed out"},
	{name: "patient job", want: "done"},

	{name: "stall", want: "0\nnot_found\nlease_lost expired"},
	{name: "release in the work", want: "released"},
	{name: "late release in the work", want: "lease_lost"},

	{name: "exit", want: "held"},
	{name: "fatal error", want: "held", log: "Twice", fatal: true},
	{name: "memory limit", want: "held", log: "Allowed memory size", fatal: true},
	{name: "time limit", want: "held", log: "Maximum execution time", fatal: true},
	{name: "exit in an earlier shutdown function", want: "held"},
	{name: "hold in a shutdown function", want: "held"},
	{name: "work in a shutdown function", want: "held\nheld"},
	{name: "exit in the queue", want: "queued"},
	{name: "exit in a fiber", want: "held"},
	{name: "suspended fiber", want: "held\nheld"},
	{name: "forked children", want: "held\nheld"},
	{name: "exit in silence", prepare: ignoreReleases, want: "held", log: "not released"},
	{name: "worker", want: "1 true"},
}

func TestHold(t *testing.T) { runCases(t, "testdata/cases.php", holdCases) }

func foreignPage(s *shop) { s.Answer("POST /v1/keys/lookup", `{"keys":"none"}`) }

// oversizedToken stands for what any token is to a 32-bit PHP.
func oversizedToken(s *shop) { s.Answer("GET /v1/reservations/cart", proxied.HeldCart("a", 1<<63)) }

// frozenMember must cost only the first of five holds a request. A stall may make the other member look frozen once.
func frozenMember(s *shop) { s.ServeAs("FROZEN_URL", proxied.Silent(s.T, 2)) }

// ignoreReleases checks that eight holds share the time of the exit, which suffices for two attempts.
func ignoreReleases(s *shop) {
	s.Routes.Handle("DELETE /", proxied.Silent(s.T, 2))
}
