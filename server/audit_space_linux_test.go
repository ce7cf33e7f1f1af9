package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

const smallDiskBytes = 1 << 20

// startAudited returns a node, and a function that makes it audit at least so many bytes.
func startAudited(t *testing.T, dataDir, auditDir string) (s *Server, grant func(bytes int)) {
	cfg, _, err := settings.Load(nil, []string{"BIND=127.0.0.1:0", "ADMIN_BIND=off", "DATA_DIR=" + dataDir, "AUDIT_DIR=" + auditDir})
	if err != nil {
		t.Fatal(err)
	}
	s, err = Start(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	c := talkTo(t, s, codec.ClientV1, s.settings.Bind)
	key, id := strings.Repeat("k", 128), uint64(0)
	return s, func(bytes int) {
		const leastBytesPerPair, pairsPerWrite = 400, 50
		for range bytes / leastBytesPerPair / pairsPerWrite {
			for range pairsPerWrite {
				id++
				c.acquire(id, key)
				c.send(c.wire.AppendRelease(nil, 0, c.want(codec.Granted, id), []byte(key)))
				c.want(codec.Released, 0)
			}
			if err := s.audit.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func freeBytes(t *testing.T, dir string) int {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		t.Fatal(err)
	}
	return int(disk.Bavail) * int(disk.Frsize)
}

func TestTheAuditLogLeavesRoomForTheDataDirectory(t *testing.T) {
	ondisk.OnSmallDisk(t, smallDiskBytes, func(disk string) {
		auditDir := filepath.Join(disk, "audit")
		s, grant := startAudited(t, filepath.Join(disk, "data"), auditDir)
		grant(smallDiskBytes)
		free, full := freeBytes(t, disk), s.audit.Stats()
		if free < smallDiskBytes/2-4*os.Getpagesize() || full.Lines == 0 || full.Gaps == 0 {
			t.Fatalf("%d bytes are free, after %+v", free, full)
		}

		if err := syscall.Mount("", disk, "", syscall.MS_REMOUNT, "size=8m"); err != nil {
			t.Fatal(err)
		}
		grant(smallDiskBytes / 10)
		written, err := os.ReadFile(audit.Files(auditDir)[0])
		if err != nil {
			t.Fatal(err)
		}
		if now := s.audit.Stats(); now.Lines == full.Lines || !strings.Contains(string(written), `"event":"gap"`) {
			t.Errorf("with room again, the log does not go on after a gap: %+v", now)
		}
	})
}

func TestTheAuditLogMayFillADiskOfItsOwn(t *testing.T) {
	ondisk.OnSmallDisk(t, smallDiskBytes, func(disk string) {
		dataDir := t.TempDir()
		if err := syscall.Mount("none", dataDir, "tmpfs", 0, "size=1m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(dataDir, syscall.MNT_DETACH) })
		// Both disks will be below their reserve, and for a while have the same free space.
		if err := os.WriteFile(dataDir+"/filler", make([]byte, smallDiskBytes*5/8), 0o600); err != nil {
			t.Fatal(err)
		}
		_, grant := startAudited(t, dataDir, disk)
		grant(smallDiskBytes)
		if free := freeBytes(t, disk); free > smallDiskBytes/4 {
			t.Errorf("%d bytes are unused", free)
		}
	})
}

func TestTheReserveCoversTheLargestLog(t *testing.T) {
	const millionWaitersBytes = 630e6 // docs/SIZING.md
	s := Server{settings: settings.Settings{PersistAll: true, MaxReservations: 1e6}}
	if got := s.reservedDiskBytes(); got < millionWaitersBytes {
		t.Errorf("%d bytes are reserved", got)
	}
}
