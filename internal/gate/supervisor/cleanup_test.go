package supervisor

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/cleanup"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// usedGate is the directory of a killed gate, whose only permit is taken.
type usedGate struct {
	cfg   Config
	image *cleanup.Image
	token uint64
}

func newUsedGate(t *testing.T) *usedGate {
	cfg, _ := testConfig(t, filepath.Join(t.TempDir(), "gate"))
	cfg.Controls.Capacity, cfg.Visit = new(1), time.Hour
	g := &usedGate{cfg: cfg}
	s := start(t, cfg)
	g.token = s.ask(t).Token()
	access, err := os.ReadFile(filepath.Join(cfg.DataDir, gatedir.AccessFile))
	must(t, err)
	s.Stop()
	must(t, os.WriteFile(filepath.Join(cfg.DataDir, gatedir.AccessFile), access, 0o600))
	must(t, os.WriteFile(s.PlacesFile(), nil, 0o600))

	// The tests of package server delete each subset of the server's own files.
	g.image = cleanup.Read(t, cfg.DataDir)
	g.image.Merge("server-old", "lock", "single.json", "identity.json", "wal-meta.db")
	g.image.Merge("server-current", "acked", "committed", "current-segment")
	return g
}

func (r running) ask(t *testing.T) *reservation.Reservation {
	t.Helper()
	place, err := r.Client.Create(t.Context(), reservation.NewID(), reservation.Request{Semaphore: r.cfg.Semaphore, Lease: r.cfg.Visit})
	must(t, err)
	return place
}

// wantSafe starts the gate, and expects its next token to be higher. Unless mayAdmit is set, the door must stay shut.
func (g *usedGate) wantSafe(t *testing.T, mayAdmit bool) {
	t.Helper()
	s := start(t, g.cfg)
	defer s.Stop()
	if s.ask(t).Token() != 0 && !mayAdmit {
		t.Error("a second buyer has the only permit")
	}
	next, err := s.Client.Create(t.Context(), reservation.NewID(), reservation.Request{Keys: []string{"probe"}})
	must(t, err)
	if next.Token() <= g.token {
		t.Errorf("token %d follows token %d", next.Token(), g.token)
	}
}

const serverRemedy = "move the directory away, and restart"

func TestCleanupOfAGate(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g := newUsedGate(t)
	deletions, refused := g.image.Deletions(), 0
	for _, deletion := range deletions {
		t.Run(deletion.String(), func(t *testing.T) {
			g.image.Write(t, g.cfg.DataDir, deletion)
			// A refused start takes seconds, because it waits for a predecessor.
			if _, err := Check(t.Context(), g.cfg); err != nil {
				if !strings.HasSuffix(err.Error(), serverRemedy) {
					t.Errorf("unexpected advice: %v", err)
				}
				refused++
				return
			}
			// A new gate may be given its secrets, and one that has used a cluster has counted places.
			left := slices.DeleteFunc(g.image.Kinds(), func(kind string) bool {
				return slices.Contains(append([]string{gatedir.SecretFile, gatedir.AdminTokenFile, gatedir.PlacesFile}, deletion.Kinds...), kind)
			})
			g.wantSafe(t, len(left) == 0)
		})
	}
	t.Logf("%d of %d deletions of %q are refused", refused, len(deletions), g.image.Kinds())
}

func TestRemediesOfAGatesServer(t *testing.T) {
	slow.Test(t)
	// refuse returns the error of a start.
	refuse := func(t *testing.T, g *usedGate) string {
		s, err := New(t.Context(), g.cfg)
		must(t, err)
		defer s.Close()
		defer s.Stop()
		err = s.Start(t.Context())
		if err == nil || !strings.Contains(err.Error(), "use `ticketingd recover`") || !strings.HasSuffix(err.Error(), serverRemedy) {
			t.Fatalf("the start returns %v", err)
		}
		return err.Error()
	}
	recoverGate := func(t *testing.T, g *usedGate, old string) error {
		return exec.CommandContext(t.Context(), g.cfg.Program, "recover", old, g.cfg.DataDir, "--first-token", "auto", "--grace", "0").Run()
	}
	t.Run("recover", func(t *testing.T) {
		t.Parallel()
		g := newUsedGate(t)
		must(t, os.Remove(filepath.Join(gatedir.At(g.cfg.DataDir).Server, "single.json")))
		refuse(t, g)
		old := filepath.Join(t.TempDir(), "old")
		must(t, errors.Join(os.Rename(g.cfg.DataDir, old), recoverGate(t, g, old)))
		g.wantSafe(t, false)
	})
	t.Run("move away", func(t *testing.T) {
		t.Parallel()
		g := newUsedGate(t)
		g.image.Write(t, g.cfg.DataDir, cleanup.Deletion{Kinds: []string{"server-old", gatedir.StateFile, gatedir.AccessFile}})
		server := gatedir.At(g.cfg.DataDir).Server
		if advice := refuse(t, g); !strings.Contains(advice, "DATA_DIR "+server+":") {
			t.Errorf("the advice names another directory: %s", advice)
		}
		must(t, os.Rename(server, filepath.Join(t.TempDir(), "old")))
		g.wantSafe(t, false)
	})
}

func TestAServerThatRestartsWithoutItsStateContinuesTheTokens(t *testing.T) {
	t.Parallel()
	cfg, _ := testConfig(t, t.TempDir())
	s := start(t, cfg)
	first := s.ask(t).Token()
	crashed := s.own.process
	must(t, os.RemoveAll(s.dir.Server))
	crashed.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	var next *reservation.Reservation
	err := reservation.ErrIndeterminate
	for errors.Is(err, reservation.ErrIndeterminate) && ctx.Err() == nil {
		next, err = s.Client.Create(ctx, reservation.NewID(), reservation.Request{Keys: []string{"probe"}})
	}
	must(t, err)
	if first != 1 || next.Token() <= first {
		t.Errorf("token %d follows token %d", next.Token(), first)
	}
}
