package recovery

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

func gzipped(t *testing.T, content []byte) []byte {
	var out bytes.Buffer
	compressor := gzip.NewWriter(&out)
	_, err := compressor.Write(content)
	must(t, err, compressor.Close())
	return out.Bytes()
}

func streamOf(t *testing.T, args ...string) []byte {
	var out bytes.Buffer
	must(t, Backup(t.Context(), append(args, "-"), &out, io.Discard))
	return out.Bytes()
}

func TestBackupSurvivesAJourney(t *testing.T) {
	newMember(t)
	mustBackUp(t)
	want := mustRecover(t, "--strict "+dest)
	t.Setenv("DATA_DIR", "data")
	must(t, os.WriteFile("streamed", streamOf(t), 0o600))
	for _, journey := range []string{
		"cp streamed arrived",
		"gzip -d <streamed >arrived",
		"tar czf arrived -C backups new",
		"tar cf arrived -C backups/new .",
		"cd backups/new && mkdir audit && touch audit/1.jsonl && tar cf ../../arrived audit $(ls | grep -v audit)",
		"touch backups/._new backups/.DS_Store backups/new/wal/._0.wal && tar cf arrived ./backups/",
	} {
		must(t, exec.CommandContext(t.Context(), "sh", "-c", journey).Run())
		if got := mustRecover(t, "--strict arrived"); got != want || !startsLikeBackup("arrived") {
			t.Errorf("after %s:\n%swant:\n%s", journey, got, want)
		}
	}
}

func TestEveryCutIsRejected(t *testing.T) {
	newMember(t)
	plain := tarOf(t, "data")
	compressed := gzipped(t, plain)
	cuts := [][]byte{plain[:len(plain)-1], compressed[:len(compressed)-1], compressed[:len(compressed)/2]}
	for size := 0; size < len(plain); size += 512 {
		isHeader := bytes.HasPrefix(plain[size+tarMagicOffset:], []byte(tarMagic))
		if isHeader || size >= len(plain)-1024 {
			cuts = append(cuts, plain[:size], plain[:max(0, size-1)], gzipped(t, plain[:size]))
		}
	}
	for _, cut := range cuts {
		must(t, os.WriteFile("cut", cut, 0o600))
		if _, err := recoverWith("cut"); !errors.Is(err, errCutArchive) {
			t.Errorf("%d bytes: got %v, want %v", len(cut), err, errCutArchive)
		}
	}
}

func TestPaddingIsAcceptedAndHidesNoCut(t *testing.T) {
	newMember(t)
	plain := tarOf(t, "data")
	whole := gzipped(t, plain)
	first, second := gzipped(t, plain[:1024]), gzipped(t, plain[1024:])
	read := func(parts ...[]byte) error {
		must(t, os.WriteFile("padded", bytes.Join(parts, nil), 0o600))
		_, err := recoverWith("padded")
		return err
	}
	for _, size := range []int{0, 1, 9, 10, 10239} { // a gzip header has 10 bytes
		padding := make([]byte, size)
		must(t, read(whole, padding), read(first, second, padding), read(plain, padding))
		for _, cut := range [][]byte{first, whole[:5], whole[:len(whole)/2], whole[:len(whole)-8], whole[:len(whole)-4]} {
			if read(cut, padding) == nil {
				t.Errorf("%d of %d bytes pass with %d zeros", len(cut), len(whole), size)
			}
		}
		if read(whole, padding, []byte("the output of another command")) == nil {
			t.Errorf("text passes after %d zeros", size)
		}
	}
}

func FuzzPaddedGzip(f *testing.F) {
	f.Add([]byte("content"), uint16(3), uint8(0))
	f.Add([]byte{}, uint16(512), uint8(9))
	f.Fuzz(func(t *testing.T, content []byte, zeros uint16, cut uint8) {
		whole := gzipped(t, content)
		file := append(bytes.Clone(whole[:max(0, len(whole)-int(cut))]), make([]byte, zeros)...)
		var got []byte
		reader, err := uncompressed(bytes.NewReader(file))
		if err == nil {
			got, err = io.ReadAll(reader)
		}
		if (err == nil && !bytes.Equal(got, content)) || (err != nil && cut == 0) {
			t.Errorf("got %q and %v, want %q", got, err, content)
		}
	})
}

func TestEmptyMemberStreamsNothing(t *testing.T) {
	dir, err := store.Open(t.TempDir(), "127.0.0.1:1", 1)
	must(t, err, dir.Save(), dir.Close())
	var out bytes.Buffer
	err = Backup(t.Context(), []string{dir.Path, "-"}, &out, io.Discard)
	if !errors.Is(err, store.ErrNoState) || out.Len() > 0 {
		t.Errorf("got %v and %d bytes, want %v and none", err, out.Len(), store.ErrNoState)
	}
}

func TestNewestBackupOfAnyFormIsChosen(t *testing.T) {
	m := newMember(t)
	must(t, os.WriteFile("backups/dpkg.status.1.gz", gzipped(t, []byte("foreign")), 0o600))
	named := func(year int) string {
		return archiveName(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), peers.ClusterID{})
	}
	for _, name := range []string{named(2027), named(2028), "monday", "friday", "before-the-sale.tgz", named(2029)} {
		m.fillSegment()
		path := "backups/" + name
		if strings.HasSuffix(name, ".tgz") {
			must(t, os.WriteFile(path, streamOf(t, "data"), 0o600))
		} else {
			must(t, backUp(t.Context(), "data", path))
		}
		must(t, os.WriteFile("fetched", streamOf(t, "backups"), 0o600))
		if said := mustRecover(t, "--strict fetched"); !strings.Contains(said, fmt.Sprintf("index:         %d\n", m.last)) {
			t.Errorf("%s was not chosen:\n%s", name, said)
		}
	}

	if said := mustRecover(t, "backups"); !strings.Contains(said, "friday is a backup too") {
		t.Errorf("the list omits a backup:\n%s", said)
	}

	must(t, os.Truncate("backups/"+named(2029), 300))
	must(t, os.Truncate("backups/before-the-sale.tgz", 20))
	var warnings strings.Builder
	if chosen, err := chooseBackup(t.Context(), "backups", &warnings); !errors.Is(err, errNoChoice) {
		t.Errorf("with a cut newest backup: got %q and %v, want %v", chosen.path, err, errNoChoice)
	}
	if said := warnings.String(); !strings.Contains(said, "before-the-sale.tgz") || strings.Contains(said, "dpkg") {
		t.Errorf("got the warnings %q", said)
	}
}

func TestNewestBackupMustContinueTheTokens(t *testing.T) {
	of := func(cluster byte, highest uint64) candidate {
		about := store.Recovered{From: peers.ClusterID{cluster}, HighestToken: highest, LastEntry: time.Unix(int64(cluster), 0)}
		return candidate{path: fmt.Sprint(cluster), about: about}
	}
	if chosen, err := newestOf([]candidate{of(1, 500), of(2, 9000)}); chosen.path != "2" || err != nil {
		t.Errorf("after a recovery: got %q and %v", chosen.path, err)
	}
	sale := of(1, 500)
	sale.hasSale = true
	if _, err := newestOf([]candidate{sale, of(2, 9000)}); !errors.Is(err, errNoChoice) {
		t.Errorf("after a bootstrap without the sale: got %v, want %v", err, errNoChoice)
	}
	for _, highest := range []uint64{0, 500} { // a sale that has yet to open has issued none
		if _, err := newestOf([]candidate{of(1, highest), of(2, 0)}); !errors.Is(err, errNoChoice) {
			t.Errorf("after a mistaken bootstrap: got %v, want %v", err, errNoChoice)
		}
	}
}

func TestTokensFromTheClockDoNotProveThatABackupContinuesAnother(t *testing.T) {
	const first = 1799136000000000
	former := candidate{about: store.Recovered{From: peers.ClusterID{1}, HighestToken: 500, LastEntry: time.Unix(1, 0)}}
	for name, c := range map[string]struct {
		alone bool
		terms peers.Terms
		want  error
	}{
		"plain init":              {false, peers.Terms{FirstToken: first}, errNoChoice},
		"new standalone node":     {true, peers.Terms{FirstToken: 1}, errNoChoice},
		"recover --to":            {false, peers.Terms{FirstToken: first, Origin: "a backup"}, nil},
		"init --first-token auto": {false, peers.Terms{FirstToken: first, Grace: time.Minute}, nil},
		"recovered node":          {true, peers.Terms{FirstToken: first}, nil},
	} {
		about := store.Recovered{From: peers.ClusterID{2}, HighestToken: first + 9, LastEntry: time.Unix(2, 0)}
		newest := candidate{alone: c.alone, about: about, terms: c.terms}
		if _, err := newestOf([]candidate{former, newest}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if _, err := newestOf([]candidate{newest, newest}); err != nil {
			t.Errorf("%s, among its own backups: %v", name, err)
		}
	}
}
