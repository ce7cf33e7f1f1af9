package store

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// redirectSegments points this process's descriptors of the segments in dir at /dev/null, which takes writes and rejects syncs.
func redirectSegments(t *testing.T, dir string) {
	t.Helper()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	must(t, err)
	defer func() { must(t, null.Close()) }()
	dir, err = filepath.EvalSymlinks(dir)
	must(t, err)
	open, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	for _, entry := range open {
		path, _ := os.Readlink("/proc/self/fd/" + entry.Name()) // the listing's own descriptor is closed by now
		if strings.HasPrefix(path, dir+"/") && strings.HasSuffix(path, ".wal") {
			fd, err := strconv.Atoi(entry.Name())
			must(t, err)
			must(t, unix.Dup3(int(null.Fd()), fd, unix.O_CLOEXEC))
		}
	}
}

// Only the kernel can produce this error, so the test fails unless the append makes the system call and heeds its result.
func TestEveryAppendCallsFdatasync(t *testing.T) {
	for _, segment := range []string{"new", "reopened"} {
		t.Run(segment, func(t *testing.T) {
			d, err := Open(t.TempDir(), self, 1)
			must(t, err)
			defer func() { must(t, d.Close()) }()
			options := Options{Limit: time.Hour, Fail: func(error) {}, Log: hclog.NewNullLogger()}
			st, err := d.Create(options)
			must(t, err)
			must(t, st.Log.StoreLog(&raft.Log{Index: 1, Term: 1}))
			if segment == "reopened" {
				must(t, st.Close())
				st, err = d.openLog(options)
				must(t, err)
			}
			defer func() { must(t, st.Close()) }()
			must(t, st.Log.StoreLog(&raft.Log{Index: 2, Term: 1})) // a file's first sync is an fsync
			redirectSegments(t, d.Path)
			err = st.Log.StoreLog(&raft.Log{Index: 3, Term: 1})
			if err == nil || !strings.Contains(err.Error(), "fdatasync: "+unix.EINVAL.Error()) { // raft-wal does not wrap it
				t.Errorf("appending to a file that cannot be synced: %v, want the error of fdatasync", err)
			}
		})
	}
}
