package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func TestEventsAreOnDiskAfterASecondASyncOrAClose(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		synctest.Test(t, func(t *testing.T) {
			var l *Log
			disk.Step("opening a new directory", func() (err error) {
				l, err = Open(filepath.Join(disk.Root, "new", "audit"), 0, func() string { return "cluster c" }, slog.New(slog.DiscardHandler))
				return err
			})
			l.Restarted(1)
			time.Sleep(writePeriod / 2)
			for token := range uint64(2) {
				disk.Step("a second", func() error {
					grant(token+1, keyOf(token))(l)
					time.Sleep(time.Second)
					synctest.Wait()
					return nil
				})
			}
			disk.Step("Sync", func() error {
				grant(3, "a")(l)
				return l.Sync(t.Context())
			})
			disk.Step("Close", func() error {
				grant(4, "b")(l)
				return l.Close(t.Context())
			})
		})
	})
}

// Later syncs reach only the next file.
func TestAFileIsOnDiskBeforeTheNextBegins(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		l := openKeeping(t, disk.Root)
		token := uint64(0)
		next := func() {
			token++
			grant(token, "a")(l)
		}
		for name, rotate := range map[string]func(){
			"a full file":    func() { l.maxSize = 0 },
			"an old file":    func() { l.begun = time.Now().Add(-30 * day) },
			"a moved file":   func() { must(t, os.Rename(l.file.Name(), l.file.Name()+".1")) },
			"a token reused": func() { l.written, token = writtenGrants{grants: []writtenGrant{{token: token}}}, token-1 },
		} {
			next()
			l.write()
			disk.Settle()
			next()
			l.write()
			rotate()
			disk.Step(name, func() error {
				next()
				l.write()
				l.sync()
				return nil
			}, ondisk.SyncedBefore("create audit-*"), ondisk.Unsynced("re* audit-*", "that move is another program's"))
		}
	})
}

func TestAFileIsOnDiskBeforeItIsGivenUp(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		l := openKeeping(t, disk.Root)
		grant(1, "a")(l)
		l.write()
		readOnly, err := os.Open(l.file.Name())
		must(t, err, l.file.Close())
		l.file = readOnly
		disk.Step("a write that fails, and cannot be undone", func() error {
			grant(2, "b")(l)
			l.write()
			return nil
		})
	})
}

// A snapshot may follow the replay, and then no start could write those lines again.
func TestAStartSyncsWhatAKilledProcessLeft(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		killed := openKeeping(t, disk.Root)
		grant(1, "a")(killed)
		killed.write()
		disk.Step("a replay", func() error {
			write(t, disk.Root, grant(1, "a"))
			return nil
		})
	})
}

func TestAFailedSyncIsRecordedAsAGap(t *testing.T) {
	for _, failing := range []string{"file", "directory"} {
		dir := t.TempDir()
		l := openKeeping(t, dir)
		grant(1, "a")(l)
		l.write()
		l.sync()
		l.maxSize = 0
		for token := range uint64(2) {
			grant(token+2, keyOf(token))(l)
			l.write()
		}
		sync := func() error {
			l.sync()
			return nil
		}
		must(t, ondisk.Intercept(t, sync, func(path string) syscall.Errno {
			if strings.HasSuffix(path, ".jsonl") == (failing == "file") {
				return syscall.EIO
			}
			return 0
		}))
		l.write() // without a further event
		l.sync()
		grant(4, "b")(l)
		l.write()

		report, events := check(t, Filter{}, dir)
		content, err := os.ReadFile(l.file.Name())
		must(t, err)
		if l.Stats().Gaps != 1 || !strings.Contains(string(content), `"from":2,"next":4`) || len(report.Unproven) != 1 || len(report.Faults) > 0 || len(events) != 4 {
			t.Errorf("after a failed sync of the %s: %+v, %+v, and the lines\n%s", failing, l.Stats(), report, content)
		}
	}
}
