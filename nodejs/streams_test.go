package nodejs

import (
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func seed(s *shop) { s.Env = append(s.Env, "SEED="+strconv.FormatUint(seeds.For(s.T), 10)) }

// The shared suite checks the fallback and its log. These cases need several callers, or look inside the package.
func TestStreams(t *testing.T) {
	t.Parallel()
	runCases(t, "testdata/streams.mjs", []programCase{
		{name: "results of their own", prepare: useNode, want: "unavailable invalid invalid held held\ntaken false others hold or wait for taken; to wait, call hold without { queue: false }"},
		{name: "shared signal", prepare: useNode, want: "AbortError 0 held"},
		{name: "async contexts", prepare: useNode, want: "seat-0 seat-1 seat-2"},
		{name: "dead waiters", prepare: useNode, want: "held"},
		{name: "cancellation", want: "AbortError found\n1:read 1:read 1:cancel"},
		{name: "timeout", want: "found found\n1:read 1:read 1:cancel 2:read", log: stopped},
		{name: "dead stream and short limits", want: "found\nfound"},
		{name: "member without a leader", want: "found"},
		{name: "reply during a stall", want: "found"},
		{name: "abort during a stall", want: "1:read 1:cancel 1:read"},
		{name: "malformed replies", want: "found found found found"},
		{name: "late upgrade", want: "found"},
		{name: "wait after a slow upgrade", want: "true"},
		{name: "late first lines", want: "barren delivered"},
		{name: "shared vectors", want: "true"},
		{name: "hung dials after a bye", want: "found found found 1:read 1:read 1:read 1:read 0\nreplaced"},
		{name: "streams turned off", want: "0 2 invalid"},
		{name: "exit during an upgrade", want: "found"},
		{name: "full socket", want: "true true false"},
		{name: "random input", prepare: seed, want: "done"},
	})
}

// It is not parallel, because its crowd would stall the other tests' short leases.
func TestCrowd(t *testing.T) {
	runCases(t, "testdata/streams.mjs", []programCase{
		{name: "crowd", prepare: useNode, want: "10000 in order, on a few connections"},
	})
}

func TestFrozenNodeUnderACrowd(t *testing.T) {
	t.Parallel()
	runCases(t, "testdata/streams.mjs", []programCase{
		{name: "frozen node", prepare: useNode, want: "300 in order, on a few connections", log: stopped},
	})
}
