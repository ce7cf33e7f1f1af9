package server

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// stopAndUnlock stops a server and waits until its data directory is free. Stop alone waits half a second for the disk.
func stopAndUnlock(s *Server) {
	s.Stop()
	if s.node != nil {
		_ = s.node.Stop(context.Background()) // fails only when its context ends
	}
	if s.kept != nil {
		<-s.kept.ended
	}
}

func TestSequenceChangesExactlyWhenTokensCanRepeat(t *testing.T) {
	sequence := func(env ...string) uint64 {
		t.Helper()
		cfg, _, err := settings.Load(nil, append(env, "BIND=127.0.0.1:0", "ADMIN_BIND=", "EVENT_LOOPS=1"))
		if err != nil {
			t.Fatal(err)
		}
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer stopAndUnlock(s)
		h := s.hello()
		if !h.Leading || h.Addr != "" || h.Volatile != (len(env) == 0) || s.Numbers().Mode != "single" {
			t.Errorf("%v: hello %+v in mode %s", env, h, s.Numbers().Mode)
		}
		return h.Sequence
	}
	dir := "DATA_DIR=" + t.TempDir()
	first := sequence(dir)
	for _, mode := range []string{"tokens", "all", "all"} {
		if got := sequence(dir, "PERSIST="+mode); got != first {
			t.Errorf("PERSIST=%s: sequence %d after %d", mode, got, first)
		}
	}
	seen := map[uint64]bool{first: true}
	for _, env := range [][]string{nil, nil, {"DATA_DIR=" + t.TempDir()}, {"DATA_DIR=" + t.TempDir(), "PERSIST=all"}} {
		got := sequence(env...)
		if seen[got] {
			t.Errorf("%v: sequence %d repeats", env, got)
		}
		seen[got] = true
	}
}

func TestRecoveryGracePeriodCoversReservations(t *testing.T) {
	cfg, _, err := settings.Load(nil, []string{"HTTP_BIND=127.0.0.1:0", "MAX_RESERVATION_LEASE=900"})
	if got := (&Server{settings: cfg}).longestLease(); err != nil || got != 900*time.Second {
		t.Errorf("the longest lease is %v, %v; want 900 s", got, err)
	}
}

// startOn starts a standalone node with a data directory. The caller stops it.
func startOn(t *testing.T, dir string, env ...string) *Server {
	t.Helper()
	cfg, _, err := settings.Load(nil, append(env, "DATA_DIR="+dir, "BIND=127.0.0.1:0", "ADMIN_BIND=", "EVENT_LOOPS=1"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// crashImage returns what a crash at this moment would leave of a directory. It omits the preallocated end of log segments.
func crashImage(t *testing.T, dir string) string {
	t.Helper()
	const usedBytes = 1 << 20
	image := t.TempDir()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.MkdirAll(filepath.Join(image, path), 0o700)
		}
		file, err := os.Open(filepath.Join(dir, path))
		if err != nil {
			return err
		}
		defer file.Close()
		content, err := io.ReadAll(io.LimitReader(file, usedBytes))
		return errors.Join(err, os.WriteFile(filepath.Join(image, path), content, 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestOnlyGraceShortensAGracePeriod(t *testing.T) {
	type start struct {
		env  string
		want time.Duration
	}
	const long, short = 6000 * time.Second, 3000 * time.Second
	for name, starts := range map[string][]start{
		"token file": {{"GRACE=6000", long}, {"", long}, {"", long}, {"GRACE=0", 0}},
		"log": {
			{"PERSIST=all GRACE=6000", long}, {"PERSIST=all", long}, {"PERSIST=all GRACE=3000", short}, {"PERSIST=all", short},
			{"PERSIST=all GRACE=0", 0}, {"PERSIST=all", 0}, {"PERSIST=all GRACE=6000", 0},
		},
		"migration":              {{"GRACE=6000", long}, {"PERSIST=all", long}, {"PERSIST=all", long}},
		"longer after migration": {{"GRACE=3000", short}, {"PERSIST=all GRACE=6000", long}, {"PERSIST=all", long}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for i, next := range starts {
				s := startOn(t, dir, strings.Fields(next.env)...)
				if left := s.Numbers().GraceLeft; (left - next.want).Abs() > next.want/20 {
					t.Errorf("start %d with %q: %v of grace period, want about %v", i+1, next.env, left, next.want)
				}
				dir = crashImage(t, dir)
				stopAndUnlock(s)
			}
		})
	}
}

func TestGracePeriodSurvivesARestartOfTheWholeCluster(t *testing.T) {
	t.Parallel()
	members := trioSettings(t)
	for i := range members {
		members[i].DataDir = t.TempDir()
	}
	seconds := uint64(3600)
	run := func(bootstrap bool) time.Duration {
		var nodes []*Server
		for _, cfg := range members {
			s, err := Start(cfg, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer stopAndUnlock(s)
			nodes = append(nodes, s)
		}
		if bootstrap {
			peer, err := peers.PeerAddress(members[0].Advertise, 1)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := (peers.Admin{Peer: peer}).Init(1000, &seconds); err != nil {
				t.Fatal(err)
			}
		}
		return leaderOfAll(t, nodes).Numbers().GraceLeft
	}
	before := run(true)
	if after := run(false); after < 50*time.Minute {
		t.Errorf("%v of grace period after a restart, %v before it", after, before)
	}
}
