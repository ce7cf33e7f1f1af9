package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// runUnderSystemd runs a server; told is what systemd has heard, once there is something. stop ends the server.
func runUnderSystemd(t *testing.T, cfg settings.Settings) (told func(by time.Time) (string, error), stop func()) {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify") // a socket's name has 107 bytes at most
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	at := filepath.Join(dir, "socket")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: at, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { systemd.Close() })
	t.Setenv("NOTIFY_SOCKET", at)

	signals, ended := make(chan os.Signal, 1), make(chan error, 1)
	go func() { ended <- Run(cfg, slog.New(slog.DiscardHandler), nil, signals) }() // ends with the signal
	stop = func() {
		signals <- os.Interrupt
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	return func(by time.Time) (string, error) {
		if err := systemd.SetReadDeadline(by); err != nil {
			return "", err
		}
		said := make([]byte, 100)
		n, err := systemd.Read(said)
		return string(said[:n]), err
	}, stop
}

// systemd is told that the daemon serves, once it does.
func TestRunSaysThatItServes(t *testing.T) {
	at := fmt.Sprintf("127.0.0.1:%d", portPairs(t, 1)[0])
	cfg, _, err := settings.Load(nil, []string{"BIND=" + at, "ADMIN_BIND=", "DATA_DIR=", "EVENT_LOOPS=1"})
	if err != nil {
		t.Fatal(err)
	}
	told, stop := runUnderSystemd(t, cfg)
	defer stop()
	if said, err := told(time.Now().Add(clusterLimit)); err != nil || said != "READY=1" {
		t.Fatalf("systemd was told %q, %v", said, err)
	}
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatalf("it does not serve yet: %v", err)
	}
	conn.Close()
}

// `systemctl restart` of a member without a data directory ends when it is a voter again: before that the next one must not be
// restarted.
func TestSystemdHearsOfAMemberThatIsReady(t *testing.T) {
	nodes, stopNode := startTrio(t, "FORM=auto", "ELECTION_MS=500")
	leader := leaderOfAll(t, nodes)
	await(t, "all ready", func() bool {
		return !slices.ContainsFunc(nodes, func(s *Server) bool { ok, _ := s.node.Ready(); return !ok })
	})
	again := nodes[(slices.Index(nodes, leader)+1)%len(nodes)]
	stopNode(again)
	told, stop := runUnderSystemd(t, again.settings)
	defer stop()
	if said, err := told(time.Now().Add(clusterLimit)); err != nil || said != "READY=1" {
		t.Fatalf("systemd was told %q, %v", said, err)
	}
	peer, err := peers.PeerAddress(again.settings.Advertise, 1)
	if err != nil {
		t.Fatal(err)
	}
	r, err := peers.Dialer{}.Ask(peer, peers.Preface{Slot: -1}, &peers.Question{Op: peers.OpMembers}, clusterLimit)
	if err != nil || !r.Status.Ready {
		t.Errorf("systemd was told that a member serves that is not ready: %+v, %v", r, err)
	}
}

// A member that is stopped while it waits for its cluster stops at once, and does not say that it serves.
func TestAMemberStopsBeforeItIsReady(t *testing.T) {
	cfg := trioSettings(t)[0]
	told, stop := runUnderSystemd(t, cfg)
	await(t, "it takes clients", func() bool {
		conn, err := net.Dial("tcp", cfg.Bind)
		return err == nil && conn.Close() == nil
	})
	began := time.Now()
	stop()
	if took := time.Since(began); took >= realtime.Limit(memberWithin) {
		t.Errorf("it stopped after %v", took)
	}
	if said, err := told(time.Now().Add(time.Millisecond)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("systemd was told %q, %v", said, err)
	}
}

// A cluster without a leader does not hold systemd up.
func TestHowLongSystemdWaitsForAMember(t *testing.T) {
	for _, c := range []struct {
		name             string
		readyIn, stopsIn time.Duration
		want             time.Duration
		serves           bool
	}{
		{"ready at once", 0, time.Hour, 0, true},
		{"ready", time.Second, time.Hour, time.Second, true},
		{"never ready", time.Hour, 2 * time.Hour, 10 * time.Second, true},
		{"stopped", time.Hour, 3 * time.Second, 3 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, stop := time.Now(), make(chan struct{})
			stops := time.AfterFunc(c.stopsIn, func() { close(stop) })
			defer stops.Stop()
			serves := startsWithin(memberWithin, func() (bool, string) { return time.Since(began) >= c.readyIn, "" }, stop)
			if took := time.Since(began); serves != c.serves || took < c.want || took > c.want+readyPoll {
				t.Errorf("%s: %v after %v, want %v after %v", c.name, serves, took, c.serves, c.want)
			}
		})
	}
}
