package audit

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func grantAt(token, micros uint64, key string) func(locktable.Witness) {
	return func(w locktable.Witness) {
		w.Granted(&locktable.GrantEvent{Token: locktable.Token(token), Keys: set(key), Client: "web", Micros: micros})
	}
}

func writeIn(t *testing.T, dir, domain string, events ...func(locktable.Witness)) (logged string) {
	t.Helper()
	var log strings.Builder
	l, err := Open(dir, 0, func() string { return domain }, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		e(l)
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	return log.String()
}

func TestReissuedTokensAreWrittenAndRejected(t *testing.T) {
	for name, micros := range map[string]uint64{"later": start + 1000, "by a slow clock": start - 1000} {
		dir := t.TempDir()
		write(t, dir, grant(1, "a"), grant(2, "b"), grant(3, "c"))
		reverted := []func(locktable.Witness){grant(1, "a"), grantAt(2, micros, "x"), grantAt(3, micros+1, "y"), grantAt(4, micros+2, "z")}
		if logged := writeIn(t, dir, "cluster c", reverted...); strings.Count(logged, "level=ERROR") != 1 {
			t.Errorf("%s: logged %q", name, logged)
		}
		r, events := check(t, Filter{}, dir)
		if len(events) != 6 || len(r.Faults) != 2 || !strings.HasPrefix(r.Faults[0], "token 2 was granted twice") {
			t.Errorf("%s: faults %q, events %q", name, r.Faults, events)
		}
		if logged := writeIn(t, dir, "cluster c", reverted[1:]...); logged != "" || len(Files(dir)) != 2 {
			t.Errorf("%s: a replay logged %q, and left %d files", name, logged, len(Files(dir)))
		}
	}
}

func TestATokenOfAnEarlierFileIsReissued(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(7, "a"))
	if logged := writeIn(t, dir, "cluster c", grant(5, "replayed")); logged != "" {
		t.Errorf("a replay logged %q", logged)
	}
	writeIn(t, dir, "cluster c", grantAt(5, start+1000, "new"))
	files := Files(dir)
	last, err := os.ReadFile(files[len(files)-1])
	if err != nil || !strings.Contains(string(last), `"token":5,"keys":["new"]`) {
		t.Errorf("the last file has %s (%v)", last, err)
	}
}

func TestARestartDoesNotExcuseReissuedTokens(t *testing.T) {
	restart := func(w locktable.Witness) { w.(*Log).Restarted(1) }
	dir := t.TempDir()
	write(t, dir, restart, grant(1, "a"), grant(2, "b"))
	write(t, dir, restart, grantAt(1, start+1000, "a"))
	if r, _ := check(t, Filter{}, dir); len(r.Faults) != 1 || r.Faults[0] != "token 1 was granted again after token 2" {
		t.Errorf("faults %q", r.Faults)
	}
}

func TestTokensMustRiseAcrossTheDomainsOfANode(t *testing.T) {
	for _, c := range []struct {
		earlier, later string
		token          uint64
		sameDir        bool
		faults         int
	}{
		{"cluster a", "cluster b", 2, true, 1},
		{"cluster a", "cluster b", 3, true, 0},
		{"cluster a", "cluster b", 1, false, 0},
		{"node n since Monday", "node n since Tuesday", 1, true, 0},
	} {
		dirs := []string{t.TempDir()}
		writeIn(t, dirs[0], c.earlier, grant(1, "a"), grant(2, "b"))
		if !c.sameDir {
			dirs = append(dirs, t.TempDir())
		}
		writeIn(t, dirs[len(dirs)-1], c.later, grant(c.token, "a"))
		if r, _ := check(t, Filter{}, dirs...); len(r.Faults) != c.faults {
			t.Errorf("%+v: faults %q", c, r.Faults)
		}
	}
}

// A standalone node is replaced by a cluster, and later returns with a FIRST_TOKEN above the cluster's tokens.
func TestADomainMayReturnWithHigherTokens(t *testing.T) {
	restartAt := func(next uint64) func(locktable.Witness) {
		return func(w locktable.Witness) { w.(*Log).Restarted(locktable.Token(next)) }
	}
	for returnsAt, faults := range map[uint64]int{2000: 0, 500: 1} {
		dir := t.TempDir()
		writeIn(t, dir, "node n", restartAt(1), grantAt(1, start, "a"))
		writeIn(t, dir, "cluster c", grantAt(1000, start+1000, "a"))
		writeIn(t, dir, "node n", restartAt(returnsAt), grantAt(returnsAt, start+2000, "a"))
		if r, _ := check(t, Filter{}, dir); len(r.Faults) != faults {
			t.Errorf("returning at %d: faults %q", returnsAt, r.Faults)
		}
	}
}
