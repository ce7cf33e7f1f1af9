package server

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	wal "github.com/hashicorp/raft-wal"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
	"github.com/ticketing-go/ticketing/raftglue"
)

// smallDisk is a file system that another program can fill.
type smallDisk struct {
	t         *testing.T
	path      string
	fileBytes int // of the files that fill it; empty ones take only inodes
}

// onEachFullDisk runs test with a disk that runs out of blocks, and with one that runs out of inodes.
func onEachFullDisk(t *testing.T, test func(*testing.T, smallDisk)) {
	for name, fileBytes := range map[string]int{"blocks": 1 << 20, "inodes": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ondisk.OnMount(t, `mount -t tmpfs -o size=8m,nr_inodes=200 none "$0"`, func(path string) {
				wal.DefaultSegmentSize = 64 << 10 // this process runs no other test
				test(t, smallDisk{t, path, fileBytes})
			}, "--map-root-user")
		})
	}
}

func (d smallDisk) fill() {
	dir := filepath.Join(d.path, "filler")
	err := os.MkdirAll(dir, 0o700)
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), make([]byte, d.fileBytes), 0o600)
	}
	if !store.IsFull(err) {
		d.t.Fatal(err)
	}
}

func (d smallDisk) free() {
	if err := os.RemoveAll(filepath.Join(d.path, "filler")); err != nil {
		d.t.Fatal(err)
	}
}

func (d smallDisk) tryStart(log *sharedLog, env ...string) (*Server, error) {
	cfg, _, err := settings.Load(nil, append(env, "BIND=127.0.0.1:0", "ADMIN_BIND=off", "DATA_DIR="+d.path+"/data"))
	if err != nil {
		d.t.Fatal(err)
	}
	return Start(cfg, slog.New(slog.NewTextHandler(log, nil)))
}

func (d smallDisk) start(env ...string) (*Server, *talker, *sharedLog) {
	log := &sharedLog{}
	s, err := d.tryStart(log, env...)
	if err != nil {
		d.t.Fatal(err)
	}
	return s, talkTo(d.t, s, codec.ClientV1, s.settings.Bind), log
}

func isFull(s *Server) bool {
	ready, reason := s.Ready()
	return !ready && reason == raftglue.FullReason
}

func wantNoFailure(t *testing.T, s *Server) {
	t.Helper()
	select {
	case err := <-s.failing:
		t.Fatal(err)
	case err := <-s.nodeFailed():
		t.Fatal(err)
	default:
	}
}

func TestAGrantWaitsForRoomForTheTokenFile(t *testing.T) {
	onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
		s, c, log := disk.start()
		defer s.Stop()
		disk.fill()
		c.send(c.wire.AppendAcquire(nil, 1, 200, 250, []byte("seat")))
		await(t, "the node reports the full disk", func() bool { return isFull(s) })
		if n := s.Numbers(); n.Table.Held != 0 || !n.DiskStalled {
			t.Errorf("%d keys are held; stalled: %v", n.Table.Held, n.DiskStalled)
		}
		disk.free()
		token := c.want(codec.Granted, 1)
		reserved, lease, err := store.ReadTokenFile(s.settings.DataDir)
		if err != nil || reserved < token || lease < 250*time.Second {
			t.Errorf("the file covers token %d and %v, after token %d: %v", reserved, lease, token, err)
		}
		await(t, "the log tells of the room", func() bool { return log.count("has room again") == 1 })
		if ready, reason := s.Ready(); !ready || log.count("the disk is full") != 1 || log.count("restart") != 0 {
			t.Errorf("ready: %v (%s), after the log\n%s", ready, reason, &log.text)
		}
		wantNoFailure(t, s)
	})
}

func TestAFullDiskOnlyPostponesAShorterGracePeriod(t *testing.T) {
	onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
		s, c, log := disk.start()
		pass := func(id uint64) {
			c.acquire(id, "seat")
			c.send(c.wire.AppendRelease(nil, 0, c.want(codec.Granted, id), []byte("seat")))
			c.want(codec.Released, 0)
		}
		pass(1)
		disk.fill()
		s.kept.withTurn(s.kept.forgetRecent) // saves the wait for one review
		await(t, "the failure is logged", func() bool { return log.count("cannot be shortened") == 1 })
		pass(2)
		wantNoFailure(t, s)
		if _, lease, err := store.ReadTokenFile(s.settings.DataDir); err != nil || lease < 250*time.Second {
			t.Errorf("the file covers %v: %v", lease, err)
		}
		disk.free()
		stopAndUnlock(s)
		if _, lease, err := store.ReadTokenFile(s.settings.DataDir); err != nil || lease != 0 {
			t.Errorf("with room again, the grace period stays at %v: %v", lease, err)
		}
	})
}

// acquireUntilFull takes new keys until one waits for the disk. It returns that key's number.
func acquireUntilFull(t *testing.T, s *Server, c *talker) (waiting uint64) {
	for id := uint64(1); ; id++ {
		c.send(c.wire.AppendAcquire(nil, id, 200, 250, fmt.Appendf(nil, "%0128d", id)))
		held := func() bool { return uint64(s.Numbers().Table.Held) == id }
		await(t, "a grant or a full disk", func() bool { return held() || isFull(s) })
		if !held() {
			return id
		}
		c.want(codec.Granted, id)
	}
}

func TestAGrantWaitsForRoomForTheLog(t *testing.T) {
	onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
		s, c, log := disk.start("PERSIST=all")
		disk.fill()
		last := acquireUntilFull(t, s, c)
		wantNoFailure(t, s)
		disk.free()
		token := c.want(codec.Granted, last)
		await(t, "the log tells of the room", func() bool { return log.count("has room again") > 0 })
		if log.count("the disk is full") == 0 || log.count("damaged") != 0 {
			t.Errorf("the log is\n%s", &log.text)
		}
		wantNoFailure(t, s)
		stopAndUnlock(s)

		s, c, _ = disk.start()
		defer s.Stop()
		c.acquire(1, "another")
		if next, held := c.want(codec.Granted, 1), s.Numbers().Table.Held; next <= token || uint64(held) != last+1 {
			t.Errorf("token %d follows %d, and %d of %d keys are held", next, token, held, last+1)
		}
	})
}

func TestAStartOnAFullDiskAsksForRoomAndForgetsNothing(t *testing.T) {
	for _, persist := range []string{"tokens", "all"} {
		t.Run(persist, func(t *testing.T) {
			onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
				s, c, log := disk.start("PERSIST=" + persist)
				c.acquire(1, "seat")
				token := c.want(codec.Granted, 1)
				disk.fill()
				stopAndUnlock(s)
				if _, err := disk.tryStart(log); err == nil || !strings.Contains(err.Error(), "free some space") {
					t.Fatalf("the start says %v", err)
				}
				disk.free()
				s, _, _ = disk.start()
				defer s.Stop()
				n := s.Numbers()
				if seatIsSafe := n.Table.Held == 1 || n.GraceLeft > time.Minute; !seatIsSafe || n.HighestToken < token {
					t.Errorf("%d keys are held, the grace period is %v, and token %d follows %d", n.Table.Held, n.GraceLeft, n.HighestToken, token)
				}
			})
		})
	}
}

func TestMembersWaitForRoomTogether(t *testing.T) {
	onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
		var nodes []*Server
		for i, cfg := range trioSettings(t, "FORM=auto") {
			cfg.DataDir = fmt.Sprint(disk.path, "/member-", i)
			s, err := Start(cfg, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Stop()
			nodes = append(nodes, s)
		}
		awaitReady := func() {
			for _, s := range nodes {
				await(t, "the member is ready", func() bool { ready, _ := s.Ready(); return ready })
			}
		}
		awaitReady()
		leader := leaderOfAll(t, nodes)
		disk.fill()
		waiting := acquireUntilFull(t, leader, talkTo(t, leader, codec.ClientV1, leader.settings.Bind))
		disk.free()
		awaitReady()
		for _, s := range nodes {
			await(t, "the member has every acknowledged grant", func() bool { return uint64(s.Numbers().Table.Held) >= waiting-1 })
			wantNoFailure(t, s)
		}
	})
}

func TestANodeStartsAlthoughItsAuditDiskIsFull(t *testing.T) {
	onEachFullDisk(t, func(t *testing.T, disk smallDisk) {
		dataDir := t.TempDir()
		if err := syscall.Mount("none", dataDir, "tmpfs", 0, "size=1m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(dataDir, syscall.MNT_DETACH) })
		disk.fill()
		_, grant := startAudited(t, dataDir, disk.path)
		grant(smallDiskBytes / 10)
	})
}
