package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// storeBatch appends the entries from first to last in one write. Each says which it is.
func storeBatch(st *State, term, first, last uint64) error {
	var batch []*raft.Log
	for i := first; i <= last; i++ {
		batch = append(batch, &raft.Log{Index: i, Term: term, Data: fmt.Appendf(nil, "<%d:%d>", term, i)})
	}
	return st.Log.StoreLogs(batch)
}

func storeSnapshot(st *State, term, index uint64) error {
	_, addresses := raft.NewInmemTransport("")
	sink, err := st.Snapshots.Create(raft.SnapshotVersionMax, index, term, raft.Configuration{}, 1, addresses)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(sink, "[%d]", index)
	return errors.Join(err, sink.Close())
}

// formerMember returns the directory of a stopped member, whose history write has stored.
func formerMember(t testing.TB, write func(*State) error) string {
	path := t.TempDir()
	d, err := Open(path, self, 1)
	check(t, err)
	st, err := d.Create(Options{Limit: time.Minute, Fail: func(err error) { t.Error(err) }, Log: hclog.NewNullLogger()})
	check(t, err)
	d.ID.Formed = true
	check(t, write(st), d.Save(), st.Close(), d.Close())
	for _, segment := range withSuffix(filepath.Join(path, walName), ".wal") { // the rest is zeros, which take long to copy
		if info, err := os.Stat(segment); err == nil && info.Size() > 1024 {
			check(t, os.Truncate(segment, 1024))
		}
	}
	return path
}

// salvage returns the snapshot and the records that a directory yields, as one text.
func salvage(path string) (string, Salvaged, error) {
	source, err := OpenSource(path)
	if err != nil {
		return "", Salvaged{}, err
	}
	defer source.Close()
	var history bytes.Buffer
	restore := func(r io.Reader) error {
		_, err := history.ReadFrom(r)
		return err
	}
	found, err := source.Read(restore, func(record []byte) error {
		_, err := history.Write(record)
		return err
	})
	return history.String(), found, err
}

// overwritten has a leader of term 2 replace the middle of a batch of term 1, so that the log has two segments.
func overwritten(st *State) error {
	return errors.Join(storeBatch(st, 1, 1, 1), storeBatch(st, 1, 2, 5), st.Log.DeleteRange(4, 5), storeBatch(st, 2, 4, 4), storeBatch(st, 2, 5, 6))
}

const overwrittenHistory = "<1:1><1:2><1:3><2:4><2:5><2:6>"

func withSnapshots(st *State) error {
	return errors.Join(overwritten(st), storeSnapshot(st, 1, 2), storeSnapshot(st, 2, 5))
}

func TestSalvageFindsTheLongestUnbrokenHistory(t *testing.T) {
	remove := func(pattern string) func(string) error {
		return func(dir string) error { return each(filepath.Join(dir, pattern), os.RemoveAll) }
	}
	damage := func(pattern, from, to string) func(string) error {
		return func(dir string) error {
			return each(filepath.Join(dir, pattern), func(file string) error { return edit(file, from, to) })
		}
	}
	const firstSegment, lastSegment = "wal/*01-*.wal", "wal/*04-*.wal"
	for name, c := range map[string]struct {
		write  func(*State) error
		harm   func(dir string) error
		want   string // empty: an error
		warned bool
	}{
		"overwritten entries":     {write: overwritten, want: overwrittenHistory},
		"snapshots":               {write: withSnapshots, want: "[5]<2:6>"},
		"no list of segments":     {overwritten, remove("wal/" + walMetaName), overwrittenHistory, false},
		"no acknowledged mark":    {overwritten, remove(ackedName), overwrittenHistory, true},
		"no last segment":         {withSnapshots, remove(lastSegment), "[5]", true},
		"no first segment":        {overwritten, remove(firstSegment), "", false},
		"no log":                  {withSnapshots, remove(walName), "[5]", true},
		"a damaged entry":         {overwritten, damage(firstSegment, "<1:3>", "<1:9>"), "<1:1><1:2>", true},
		"a damaged old entry":     {withSnapshots, damage(lastSegment, "<2:4>", "<2:9>"), "[5]<2:6>", false},
		"a damaged snapshot":      {withSnapshots, damage("snapshots/2-*/state.bin", "5", "6"), "[2]<1:3><2:4><2:5><2:6>", true},
		"a snapshot's index":      {withSnapshots, damage("snapshots/2-*/meta.json", `"Index":5`, `"Index":4`), "[2]<1:3><2:4><2:5><2:6>", true},
		"two damaged snapshots":   {withSnapshots, remove("snapshots/*/state.bin"), overwrittenHistory, true},
		"a copy that missed some": {withSnapshots, func(dir string) error { return errors.Join(remove(firstSegment)(dir), remove("snapshots/2-*")(dir)) }, "[2]", true},
		"a refused directory": {
			overwritten, func(dir string) error { return (&Dir{Path: dir}).Refuse(errRefused) }, overwrittenHistory, false,
		},
		"a snapshot that supersedes the log": {
			write: func(st *State) error { return errors.Join(storeBatch(st, 1, 1, 5), storeSnapshot(st, 2, 3)) }, want: "[3]", warned: true,
		},
		"a log that starts after a snapshot": {
			write: func(st *State) error {
				return errors.Join(storeBatch(st, 1, 1, 3), storeSnapshot(st, 2, 8), st.Log.DeleteRange(1, 3), storeBatch(st, 2, 9, 9))
			},
			want: "[8]<2:9>",
		},
	} {
		dir := formerMember(t, c.write)
		if c.harm != nil {
			check(t, c.harm(dir))
		}
		before := fingerprint(t, dir)
		got, found, err := salvage(dir)
		if got != c.want || errors.Is(err, ErrNoState) != (c.want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
		if warned := len(found.Damage) > 0; err == nil && warned != c.warned {
			t.Errorf("%s: the warnings are %v", name, found.Damage)
		}
		if fingerprint(t, dir) != before {
			t.Errorf("%s: the directory has changed", name)
		}
	}
}

// A backup copies the mark before the log, which may then end in the middle of a later write.
func TestCopyIsCompleteIfItReachesTheMark(t *testing.T) {
	for damaged, want := range map[string]bool{"<1:3>": false, "<2:4>": false, "<2:5>": true, "<2:6>": true} {
		dir := formerMember(t, overwritten)
		mark, err := openAckedMark(dir)
		check(t, err)
		check(t, mark.lower(4), mark.file.Close(), spoilIn(dir, damaged))
		if _, found, err := salvage(dir); err != nil || found.Complete != want {
			t.Errorf("with %s damaged: %+v, %v; want Complete to be %v", damaged, found, err, want)
		}
	}
}

func spoilIn(dir, entry string) error {
	return each(filepath.Join(dir, walName, "*.wal"), func(path string) error {
		content, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(content, []byte(entry), []byte("<0:0>")), 0o600))
	})
}

// fingerprint changes with every write to a directory.
func fingerprint(t *testing.T, dir string) string {
	var all strings.Builder
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			fmt.Fprintln(&all, path, info.Size(), info.ModTime())
		}
		return err
	}))
	return all.String()
}

// FuzzSalvage overwrites a part of one file. Whatever is read must be a history that the member had, and a shorter one is reported.
func FuzzSalvage(f *testing.F) {
	dir := formerMember(f, func(st *State) error { return errors.Join(overwritten(st), storeSnapshot(st, 1, 2)) })
	var files []string
	for _, pattern := range []string{"wal/*.wal", "snapshots/*/*", ackedName, identityName} {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		check(f, err)
		files = append(files, found...)
	}
	for file := range files {
		for offset := uint16(0); offset < 256; offset += 12 {
			f.Add(uint8(file), offset, []byte{0xff, 0, 3}, offset%24 == 0)
		}
	}
	f.Fuzz(func(t *testing.T, file uint8, offset uint16, noise []byte, truncate bool) {
		path := files[int(file)%len(files)]
		intact, err := os.ReadFile(path)
		check(t, err)
		defer func() { check(t, os.WriteFile(path, intact, 0o600)) }()
		damaged := slices.Clone(intact)
		at := int(offset) % len(damaged)
		copy(damaged[at:], noise)
		if truncate {
			damaged = damaged[:min(at+len(noise), len(damaged))]
		}
		check(t, os.WriteFile(path, damaged, 0o600))

		got, found, err := salvage(dir)
		got = strings.Replace(got, "[2]", "<1:1><1:2>", 1)
		if !strings.HasPrefix(overwrittenHistory, got) {
			t.Errorf("read %q, which never happened", got)
		}
		if err == nil && got != overwrittenHistory && len(found.Damage) == 0 {
			t.Errorf("read only %q, without a warning", got)
		}
	})
}

func TestSourceAndNodeExcludeEachOther(t *testing.T) {
	dir := formerMember(t, overwritten)
	node, err := Open(dir, self, 1)
	check(t, err)
	dropClaim(t, node.lock)
	if _, err := OpenSource(dir); !errors.Is(err, ErrDirInUse) {
		t.Errorf("reading a running node's directory: %v", err)
	}
	check(t, node.Close())

	source, err := OpenSource(dir)
	check(t, err)
	defer source.Close()
	if _, err := Open(dir, self, 1); !errors.Is(err, ErrDirInUse) {
		t.Errorf("starting a node during a recovery: %v", err)
	}
}

func TestSourceMayBeTheLogOfAStandaloneNode(t *testing.T) {
	dir := t.TempDir()
	d, st, err := OpenStandalone(dir, quietDisk(t), func(_ *Identity, st *State) error { return storeBatch(st, 1, 1, 1) })
	check(t, err)
	dropClaim(t, d.lock)
	for _, path := range []string{dir, d.Path} {
		if _, err := OpenSource(path); !errors.Is(err, ErrDirInUse) {
			t.Errorf("%s of a running node: %v", path, err)
		}
	}
	moved := filepath.Join(t.TempDir(), "moved")
	check(t, st.Close(), d.Close(), os.Rename(d.Path, moved))
	source, err := OpenSource(moved)
	check(t, err)
	check(t, source.CheckTarget(moved+"-sibling"), source.Close())
}

func writeState(w io.Writer) error {
	_, err := io.WriteString(w, "the state")
	return err
}

func readsBack(io.Reader) error { return nil }

func openSource(t *testing.T) (*Source, string) {
	dir := formerMember(t, overwritten)
	source, err := OpenSource(dir)
	check(t, err)
	t.Cleanup(func() { source.Close() })
	return source, dir
}

func TestRecoveryNeedsAnEmptyTargetElsewhere(t *testing.T) {
	source, dir := openSource(t)
	link, volume := filepath.Join(t.TempDir(), "link"), t.TempDir()
	check(t, os.Symlink(filepath.Join(dir, snapshotsName), link), os.Mkdir(filepath.Join(volume, lostAndFoundName), 0o700))
	before := fingerprint(t, dir)
	for target, want := range map[string]error{
		dir: errInSource, filepath.Join(dir, "new", "dir"): errInSource, link: errInSource,
		formerMember(t, overwritten): ErrNotEmpty, volume: nil, filepath.Join(t.TempDir(), "new", "dir"): nil,
	} {
		if err := source.WriteRecovered(target, Recovered{}, writeState, readsBack); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", target, err, want)
		}
	}
	if fingerprint(t, dir) != before {
		t.Error("the source has changed")
	}
}

func TestNoNodeStartsWithPartOfARecoveredState(t *testing.T) {
	source, _ := openSource(t)
	unwritten, unreadable, damaged := t.TempDir(), t.TempDir(), t.TempDir()
	if source.WriteRecovered(unwritten, Recovered{}, func(io.Writer) error { return io.ErrShortWrite }, readsBack) == nil {
		t.Error("a failed write was not reported")
	}
	if source.WriteRecovered(unreadable, Recovered{}, writeState, func(io.Reader) error { return io.ErrUnexpectedEOF }) == nil {
		t.Error("a failed verification was not reported")
	}
	check(t, source.WriteRecovered(damaged, Recovered{}, writeState, readsBack), edit(filepath.Join(damaged, recoveredName), "state", "stale"))

	for _, dir := range []string{unwritten, unreadable, damaged} {
		_, asMember := Open(dir, self, 1)
		asStandalone := AdoptRecovered(dir, quietDisk(t), anyTerms, storeFirstEntry)
		for _, err := range []error{asMember, asStandalone, Check(dir, self), CheckStandalone(dir)} {
			if err == nil || !strings.Contains(err.Error(), "recover` again") {
				t.Errorf("got %v, want the advice to recover again", err)
			}
		}
	}
}

func anyTerms(*Recovered) (peers.Terms, error) { return peers.Terms{FirstToken: 1000}, nil }

func storeFirstEntry(_ *Identity, st *State, _ io.Reader) error { return storeBatch(st, 1, 1, 1) }

func TestAdoptionSurvivesACrashAtEitherSideOfItsCommit(t *testing.T) {
	source, _ := openSource(t)
	dir := t.TempDir()
	check(t, source.WriteRecovered(dir, Recovered{}, writeState, readsBack))
	identity, err := os.ReadFile(filepath.Join(dir, identityName))
	check(t, err)
	if _, err := OpenTokenFile(dir, 1); !errors.Is(err, errRecoveredState) {
		t.Errorf("PERSIST=tokens: %v", err)
	}

	crash := func(_ *Identity, st *State, _ io.Reader) error {
		return errors.Join(storeBatch(st, 7, 1, 9), io.ErrShortWrite)
	}
	if AdoptRecovered(dir, quietDisk(t), anyTerms, crash) == nil {
		t.Error("a failed adoption was not reported")
	}
	check(t, AdoptRecovered(dir, quietDisk(t), anyTerms, storeFirstEntry))
	check(t, os.WriteFile(filepath.Join(dir, identityName), identity, 0o600)) // as if it had not been removed yet
	check(t, CheckStandalone(dir), AdoptRecovered(dir, quietDisk(t), anyTerms, crash))

	d, st, err := OpenStandalone(dir, quietDisk(t), nil)
	check(t, err)
	check(t, st.Close(), d.Close())
	if history, _, err := salvage(dir); history != "<1:1>" || d.ID.Terms.FirstToken != 1000 {
		t.Errorf("the log is %q (%v), and the terms are %+v", history, err, d.ID.Terms)
	}
}
