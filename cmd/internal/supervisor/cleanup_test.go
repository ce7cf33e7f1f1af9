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
	"github.com/ticketing-go/ticketing/gate/gatedir"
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
	must(t, os.WriteFile(s.File(gatedir.PlacesFile), []byte("a waiter\n"), 0o600))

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
			_, err := Check(t.Context(), g.cfg)
			if err != nil && strings.Contains(err.Error(), "`openssl rand -hex 32` to the file") {
				must(t, os.WriteFile(filepath.Join(g.cfg.DataDir, gatedir.SecretFile), []byte(strings.Repeat("5e", 32)), 0o600))
				_, err = Check(t.Context(), g.cfg)
			}
			if err != nil {
				if !strings.HasSuffix(err.Error(), serverRemedy) {
					t.Errorf("unexpected advice: %v", err)
				}
				refused++
				return
			}
			// A new gate may be given its secrets.
			left := slices.DeleteFunc(g.image.Kinds(), func(kind string) bool {
				return slices.Contains(append([]string{gatedir.SecretFile, gatedir.AdminTokenFile}, deletion.Kinds...), kind)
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
	slow.TestOrRace(t)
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
	if next.Token() <= first {
		t.Errorf("token %d follows token %d", next.Token(), first)
	}
}

// interruptStart ends a start after its server has run, and before it has paused the door.
func (g *usedGate) interruptStart(t *testing.T, meanwhile func(*Supervisor)) {
	s, err := New(t.Context(), g.cfg)
	must(t, err)
	defer s.Close()
	defer s.Stop()
	must(t, s.own.find(t.Context(), g.cfg.Program))
	must(t, s.launchOwn(t.Context()))
	meanwhile(s)
}

func TestAnInterruptedStartDoesNotForgetALostQueue(t *testing.T) {
	t.Parallel()
	g := newUsedGate(t)
	must(t, os.RemoveAll(gatedir.At(g.cfg.DataDir).Server))
	g.interruptStart(t, func(*Supervisor) {})
	g.wantSafe(t, false)
}

func TestTheStartsAfterALostQueue(t *testing.T) {
	slow.Test(t)
	lose := func(t *testing.T) *usedGate {
		t.Parallel()
		g := newUsedGate(t)
		dir := gatedir.At(g.cfg.DataDir)
		must(t, errors.Join(os.RemoveAll(dir.Server), os.RemoveAll(dir.Audit)))
		must(t, errors.Join(os.Remove(filepath.Join(dir.Path, gatedir.StateFile)), os.Remove(filepath.Join(dir.Path, gatedir.AccessFile))))
		return g
	}
	t.Run("only the places are left", func(t *testing.T) { lose(t).wantSafe(t, false) })
	t.Run("a failed first start has left no place", func(t *testing.T) {
		g := lose(t)
		must(t, os.Truncate(filepath.Join(g.cfg.DataDir, gatedir.PlacesFile), 0))
		if state := start(t, g.cfg).sale(t).State; state != reservation.SemaphoreOpen {
			t.Errorf("the door is %s", state)
		}
	})
	t.Run("a flag is invalid", func(t *testing.T) {
		g := lose(t)
		invalid := g.cfg
		invalid.Controls.Rate = "invalid"
		s, err := New(t.Context(), invalid)
		must(t, err)
		err = s.Start(t.Context())
		s.Stop()
		s.Close()
		if _, ok := errors.AsType[UsageError](err); !ok {
			t.Fatalf("the start returns %v", err)
		}
		g.wantSafe(t, false)
	})
	t.Run("the door is half made", func(t *testing.T) {
		g := lose(t)
		g.interruptStart(t, func(s *Supervisor) { must(t, s.schedule(t.Context(), reservation.Controls{Capacity: new(0)})) })
		g.wantSafe(t, false)
	})
	t.Run("the operator has resumed the door", func(t *testing.T) {
		g := lose(t)
		s := start(t, g.cfg)
		must(t, s.admin.ResumeSemaphore(t.Context(), g.cfg.Semaphore))
		must(t, s.admin.SetSemaphore(t.Context(), g.cfg.Semaphore, reservation.Controls{Capacity: new(0)}))
		s.Stop()
		if sale := start(t, g.cfg).sale(t); sale.State != reservation.SemaphoreOpen || sale.Capacity != 0 {
			t.Errorf("the door is %s, with a capacity of %d", sale.State, sale.Capacity)
		}
	})
	t.Run("the operator has put the state back", func(t *testing.T) {
		t.Parallel()
		g := newUsedGate(t)
		server, kept := gatedir.At(g.cfg.DataDir).Server, filepath.Join(t.TempDir(), "kept")
		must(t, os.Rename(server, kept))
		g.interruptStart(t, func(*Supervisor) {})
		must(t, errors.Join(os.RemoveAll(server), os.Rename(kept, server)))
		if state := start(t, g.cfg).sale(t).State; state != reservation.SemaphoreOpen {
			t.Errorf("the door is %s", state)
		}
	})
}
