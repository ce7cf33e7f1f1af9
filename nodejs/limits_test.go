package nodejs

import "testing"

func TestLimits(t *testing.T) {
	t.Parallel()
	const (
		unanswered = "no_response no_response no_response no_response no_response done"
		timedOut   = "TimeoutError TimeoutError TimeoutError TimeoutError TimeoutError done"
	)
	cases := []programCase{
		{name: "time limits", want: unanswered, log: "not released: no_response"},
		{name: "signals", want: timedOut, log: "not released: aborted"},
		{name: "refused connections", want: unanswered + "\n" + timedOut, log: "not released"},
		{name: "aborted signal", want: "AbortError AbortError AbortError AbortError AbortError done\nheld free free", log: "not released: aborted"},
		{name: "wrong limits", want: "invalid invalid invalid invalid\ninvalid"},
		{name: "limits of a cart", want: "done\nno_response", log: stopped},
		{name: "renewal of a holder", want: "no_response"},
		{name: "aborted change", want: "true\n0"},
		{name: "abandoned creations", want: "12 seat-12"},
		{name: "frozen member", want: "1\n1", log: "leaving"},
	}
	for i := range cases {
		cases[i].prepare = useNode
	}
	runCases(t, "testdata/limits.mjs", cases)
}
