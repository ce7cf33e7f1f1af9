package nodejs

import (
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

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
		{name: "limits of a cart", want: "done\nno_response"},
		{name: "renewal of a holder", want: "no_response"},
		{name: "aborted change", want: "true\n0"},
		{name: "abandoned creations", want: "12 seat-12"},
		{name: "frozen member", want: "1\n1"},
	}
	server := buildServer(t)
	for i := range cases {
		cases[i].prepare = func(s *shop) { s.useNode(server) }
	}
	runCases(t, "testdata/limits.mjs", cases)
}

// useNode gives the program a node of its own, which it may stop or kill.
func (s *shop) useNode(server string) {
	node, err := daemon.StartProduct(daemon.Options{Bin: server, HTTP: true})
	must(s.t, err)
	s.t.Cleanup(node.Kill)
	s.env = append(s.env, "TICKETING_URL=http://"+node.HTTP, "SERVER_PID="+strconv.Itoa(node.PID))
}
