package recovery

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// serveBackup returns the address of a node whose response to GET /backup is send's.
func serveBackup(t *testing.T, send http.HandlerFunc) string {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/backup" {
			w.Header().Set("Content-Type", "application/x-tar")
			send(w, r)
		}
	}))
	t.Cleanup(node.Close)
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TICKETING_ADMIN_TOKEN", "an-admin-token-for-tests")
	t.Cleanup(func() {
		if left := contents(t, temporary); len(left) > 1 {
			t.Errorf("%d temporary files are left", len(left)-1)
		}
	})
	return node.Listener.Addr().String()
}

func tarOf(t *testing.T, dir string) []byte {
	var content bytes.Buffer
	must(t, store.WriteArchive(&content, dir))
	return content.Bytes()
}

func serveBytes(t *testing.T, content []byte) string {
	return serveBackup(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
}

func TestRemoteBackupOfEachKindOfNode(t *testing.T) {
	newStandalone(t)
	newTokenFile(t)
	for _, dir := range []string{"data", "node", "tokens"} {
		must(t, os.WriteFile(dir+"/gate-secret", []byte("not the node's"), 0o600))
		content := tarOf(t, dir)
		file := "backups/" + dir
		must(t, backUp(t.Context(), file, "--from", serveBytes(t, content)))
		if stat(t, file).Mode() != 0o600 || bytes.Contains(content, []byte("not the node's")) {
			t.Errorf("%s is not private, or has a foreign file", file)
		}
		line := fmt.Sprintf("--strict %s new-%s --first-token 900000000 --grace 0", file, dir)
		mustRecover(t, line)
		if _, err := recoverWith(line); !errors.Is(err, store.ErrNotEmpty) {
			t.Errorf("a second recovery of %s: %v", dir, err)
		}

		unpacked := t.TempDir()
		must(t, extract(t.Context(), bytes.NewReader(content), unpacked))
		for how, err := range starts(unpacked) {
			if err == nil || !strings.Contains(err.Error(), "it is a backup") {
				t.Errorf("%s in the unpacked %s: %v", how, dir, err)
			}
		}
	}
}

// compactingWriter has its member delete the log and the snapshots at each write.
type compactingWriter struct {
	io.Writer
	member *member
}

func (w compactingWriter) Write(b []byte) (int, error) {
	w.member.compact()
	return w.Writer.Write(b)
}

func TestArchiveOutlastsCompactions(t *testing.T) {
	m := newMember(t)
	acknowledged := m.last
	var content bytes.Buffer
	must(t, store.WriteArchive(compactingWriter{&content, m}, "data"))
	must(t, extract(t.Context(), &content, dest))
	expectEntries(t, acknowledged)
}

// A proxy can hide a cut, and tar accepts an end between two files.
func TestCutTransferLeavesNoBackup(t *testing.T) {
	newMember(t)
	content := tarOf(t, "data")
	for _, isHidden := range []bool{false, true} {
		for _, name := range []string{"refused", "identity.json", ".wal\x00", "meta.json", "state.bin"} {
			header := bytes.Index(content, []byte(name)) / 512 * 512
			for _, size := range []int{header, header + 513} {
				node := serveBackup(t, func(w http.ResponseWriter, _ *http.Request) {
					if !isHidden {
						w.Header().Set("Content-Length", fmt.Sprint(len(content)))
					}
					_, _ = w.Write(content[:size])
				})
				err := backUp(t.Context(), "--from", node, "backups")
				if err == nil || len(contents(t, "backups")) > 1 {
					t.Fatalf("a cut after %d bytes left a file: %v", size, err)
				}
			}
		}
	}
}

func TestRemoteBackupPassesOverBadNodes(t *testing.T) {
	newMember(t)
	good := serveBytes(t, tarOf(t, "data"))
	must(t, os.RemoveAll("data/snapshots"))
	damaged := serveBytes(t, tarOf(t, "data"))
	old := serveBackup(t, http.NotFound)
	expectNothingLeft(t, backUp(t.Context(), "--from", old, dest), errNoRoute)
	expectNothingLeft(t, backUp(t.Context(), "--from", damaged, dest), errUnverified)
	expectNothingLeft(t, backUp(t.Context(), "--from", good, "--keep", "1", dest), errNoDestDir)
	expectNothingLeft(t, backUp(t.Context(), "--from", good, "--keep", "0", "backups"), ErrBackupUsage)
	must(t, backUp(t.Context(), "--from", old+","+damaged+", "+good, dest))
	if err := backUp(t.Context(), "--from", good, dest); !errors.Is(err, errFileExists) {
		t.Errorf("a second backup to one file: %v", err)
	}
}

func TestRemoteBackupGivesUpOnASilentNode(t *testing.T) {
	node := serveBackup(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	source, err := newDownloader("", 10*time.Millisecond, io.Discard)
	must(t, err)
	if err := source.download(t.Context(), "http://"+node, io.Discard); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want %v", err, os.ErrDeadlineExceeded)
	}
}

func TestKeepDeletesOnlyOlderBackupsOfTheSameCluster(t *testing.T) {
	newMember(t)
	inYear := func(year int, cluster byte) string {
		return archiveName(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), peers.ClusterID{cluster})
	}
	abandoned := partialPrefix + "1"
	deleted := []string{inYear(2001, 0), inYear(2998, 0), abandoned}
	kept := []string{inYear(2000, 1), inYear(2999, 0), "before-the-sale.tgz", partialPrefix + "2"}
	for _, name := range slices.Concat(deleted, kept) {
		must(t, os.WriteFile("backups/"+name, nil, 0o600))
	}
	must(t, os.Chtimes("backups/"+abandoned, time.Time{}, time.Now().Add(-2*abandonedAfter)))

	err := backUp(t.Context(), "--from", serveBytes(t, nil), "--keep", "1", "backups")
	if names := listArchives("backups"); err == nil || len(names) != 4 {
		t.Fatalf("a failure (%v) left %q", err, names)
	}
	must(t, backUp(t.Context(), "--from", serveBytes(t, tarOf(t, "data")), "--keep", "2", "backups"))
	left := contents(t, "backups")
	for _, name := range slices.Concat(deleted, kept) {
		if _, exists := left[name]; exists != slices.Contains(kept, name) {
			t.Errorf("%s exists: %v", name, exists)
		}
	}
	listed := strings.Fields(mustRecover(t, "backups"))
	mustRecover(t, "--strict "+listed[1])
	if _, err := recoverWith("backups new"); !errors.Is(err, errManyBackups) {
		t.Errorf("a recovery from all of them: %v", err)
	}
}

func TestDamagedFileRecoversNothing(t *testing.T) {
	newMember(t)
	must(t, backUp(t.Context(), "--from", serveBytes(t, tarOf(t, "data")), dest))
	whole, err := os.ReadFile(dest)
	must(t, err)
	flipped := bytes.Clone(whole)
	flipped[len(whole)-6] ^= 1
	for want, content := range map[error][]byte{errNoArchive: whole[1:], errCutArchive: whole[:len(whole)-1], gzip.ErrChecksum: flipped} {
		must(t, os.WriteFile(dest, content, 0o600))
		if _, err := recoverWith(dest + " new"); !errors.Is(err, want) || checkAbsent("new") != nil {
			t.Errorf("got %v, want %v and no new directory", err, want)
		}
	}
}

func FuzzExtractStaysInside(f *testing.F) {
	for _, name := range []string{"./wal/1.wal", "../outside", "wal/../../outside", "."} {
		f.Add(name, byte(tar.TypeReg))
		f.Add(name, byte(tar.TypeSymlink))
	}
	f.Fuzz(func(t *testing.T, name string, kind byte) {
		var content bytes.Buffer
		_ = tar.NewWriter(&content).WriteHeader(&tar.Header{Name: name, Typeflag: kind, Linkname: ".."})
		parent := t.TempDir()
		inside := filepath.Join(parent, "inside")
		must(t, os.Mkdir(inside, 0o700))
		_ = extract(t.Context(), &content, inside)
		for path := range contents(t, parent) {
			isOutside := path != "." && !strings.HasPrefix(path+"/", "inside/")
			if isOutside || stat(t, parent, path).Mode()&os.ModeSymlink != 0 {
				t.Errorf("it has created %q", path)
			}
		}
	})
}
