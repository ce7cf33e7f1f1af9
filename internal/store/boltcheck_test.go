package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

func TestDamagedListOfSegmentsIsRefusedAndRecoverable(t *testing.T) {
	setSegmentSize(t, 4096)
	dir := formerMember(t, overwritten)
	path := filepath.Join(dir, walName, walMetaName)
	intact, err := os.ReadFile(path)
	check(t, err)
	page := os.Getpagesize()
	filled := func(from int, fill byte) []byte {
		return slices.Concat(intact[:from], bytes.Repeat([]byte{fill}, len(intact)-from))
	}
	for name, content := range map[string][]byte{
		"one byte":         intact[:1],
		"one page":         intact[:page],
		"two pages":        intact[:2*page],
		"a partial page":   intact[:2*page+100],
		"only garbage":     filled(0, 0xa5),
		"zeroed pages":     filled(2*page, 0),
		"garbage pages":    filled(2*page, 0xff),
		"a renamed bucket": bytes.ReplaceAll(intact, []byte(metadb.StableBucket), []byte("stabbe")),
		"a malformed list": bytes.ReplaceAll(intact, []byte(`"Segments":`), []byte(`"Segments";`)),
	} {
		check(t, os.WriteFile(path, content, 0o600))
		_, _, err := startFrom(dir, quietDisk(t))
		if text := fmt.Sprint(err); !strings.Contains(text, walMetaName) || !strings.Contains(text, "`ticketingd recover`") {
			t.Errorf("%s: got %v, want the file's name and the advice to recover", name, err)
		}
		if got, _, err := salvage(dir); got != overwrittenHistory {
			t.Errorf("%s: recovered %q, %v", name, got, err)
		}
	}
}

// boltVersions returns the file after each of some random updates, which produce inline buckets, overflow and branch pages.
func boltVersions(t testing.TB, updates int) (versions [][]byte) {
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	var db metadb.BoltMetaDB
	_, err := db.Load(dir)
	check(t, err)
	for i := range updates {
		content, err := os.ReadFile(filepath.Join(dir, walMetaName))
		check(t, err)
		versions = append(versions, content)
		key := fmt.Append(nil, "key ", random.IntN(30))
		switch random.IntN(6) {
		case 0:
			check(t, db.CommitState(types.PersistentState{Segments: make([]types.SegmentInfo, random.IntN(1+i))}))
		case 1:
			check(t, db.SetStable(key, nil))
		default:
			check(t, db.SetStable(key, make([]byte, random.IntN(1+20*i))))
		}
	}
	check(t, db.Close())
	return versions
}

func TestEveryFileThatBoltWritesIsAccepted(t *testing.T) {
	versions := boltVersions(t, 100)
	page := os.Getpagesize()
	for i, content := range versions {
		if err := checkBolt(content); err != nil {
			t.Fatalf("after %d updates: %v", i, err)
		}
		if i == 0 {
			continue
		}
		crashed := slices.Clone(content)
		copy(crashed, versions[i-1][:2*page])
		if err := checkBolt(crashed); err != nil {
			t.Fatalf("after a crash before the meta page of update %d: %v", i, err)
		}
		meta, _ := currentBoltMeta(content)
		clear(crashed[int(meta.Transaction%2)*page:][:page])
		if err := checkBolt(crashed); err != nil {
			t.Fatalf("after a crash that tore the meta page of update %d: %v", i, err)
		}
	}
}

// useIfAccepted reads and updates a file that checkBolt accepts. bbolt may return errors, but must not crash.
func useIfAccepted(t testing.TB, dir string, content []byte) {
	if checkBolt(content) != nil {
		return
	}
	check(t, os.WriteFile(filepath.Join(dir, walMetaName), content, 0o600))
	var db metadb.BoltMetaDB
	list, err := db.Load(dir)
	if err == nil {
		_, err = db.GetStable([]byte("key 1"))
		check(t, errors.Join(err, db.SetStable([]byte("key 1"), make([]byte, 2000)), db.CommitState(list)))
	}
	check(t, db.Close())
}

func TestBoltSurvivesEveryTruncationThatIsAccepted(t *testing.T) {
	dir, intact := t.TempDir(), boltVersions(t, 10)[9]
	shortest := 0
	for checkBolt(intact[:shortest]) != nil {
		shortest++
	}
	useIfAccepted(t, dir, intact[:shortest])
}

// FuzzBoltCheck overwrites a part of one page.
func FuzzBoltCheck(f *testing.F) {
	dir, versions := f.TempDir(), boltVersions(f, 60)
	random := rand.New(rand.NewPCG(3, 4))
	for range 100 {
		f.Add(uint8(random.Uint32()), uint8(random.Uint32()), uint16(random.IntN(100)), []byte{byte(random.Uint32())})
	}
	f.Fuzz(func(t *testing.T, version, page uint8, offset uint16, noise []byte) {
		content := slices.Clone(versions[int(version)%len(versions)])
		copy(content[(int(page)*os.Getpagesize()+int(offset))%len(content):], noise)
		useIfAccepted(t, dir, content)
	})
}

// The list has no checksum, so damage can leave one that is valid but wrong.
func TestRefusedStartKeepsTheSegments(t *testing.T) {
	setSegmentSize(t, 4096)
	for name, harm := range map[string]func(*types.PersistentState){
		"a forgotten segment": func(list *types.PersistentState) {
			list.Segments = list.Segments[:1]
			list.Segments[0].SealTime = time.Time{}
		},
		"a renamed segment":   func(list *types.PersistentState) { list.Segments[1].ID++ },
		"a shortened segment": func(list *types.PersistentState) { list.Segments[0].IndexStart = 40 },
	} {
		dir := formerMember(t, overwritten)
		var db metadb.BoltMetaDB
		list, err := db.Load(filepath.Join(dir, walName))
		check(t, err)
		harm(&list)
		check(t, db.CommitState(list), db.Close())
		if _, _, err := startFrom(dir, quietDisk(t)); err == nil {
			t.Fatalf("%s: the node started", name)
		}
		if got, _, err := salvage(dir); got != overwrittenHistory {
			t.Errorf("%s: recovered %q, %v", name, got, err)
		}
	}
}

func TestStartDeletesUnlistedSegments(t *testing.T) {
	setSegmentSize(t, 4096)
	dir := formerMember(t, overwritten)
	unlisted := filepath.Join(dir, walName, segment.FileName(types.SegmentInfo{BaseIndex: 9, ID: 9}))
	check(t, os.WriteFile(unlisted, nil, 0o600))
	d, st, err := startFrom(dir, quietDisk(t))
	check(t, err)
	check(t, st.Close(), d.Close())
	if got, _, err := salvage(dir); exists(unlisted) || got != overwrittenHistory {
		t.Errorf("the unlisted segment exists: %v; the log is %q, %v", exists(unlisted), got, err)
	}
}
