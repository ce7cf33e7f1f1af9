package codes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "list.csv")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func wantLoad(t *testing.T, l *List, want string) {
	t.Helper()
	replaced, warnings, err := l.Load()
	got := fmt.Sprintf("replaced %v, ann %v, bob %v: %v %v", replaced, l.Has(ID("door", ann)), l.Has(ID("door", bob)), warnings, err)
	got = strings.ReplaceAll(got, l.Path, "FILE")
	if !strings.HasPrefix(got, want) {
		t.Fatalf("got %s\nwant %s", got, want)
	}
}

func TestReloading(t *testing.T) {
	l := &List{Path: writeFile(t, ann), Semaphore: "door"}
	wantLoad(t, l, "replaced true, ann true, bob false: [] <nil>")
	wantLoad(t, l, "replaced false, ann true, bob false: [] <nil>")

	sameSizeAndTime := writeFile(t, bob)
	must(t, os.Chtimes(sameSizeAndTime, l.seen.ModTime(), l.seen.ModTime()))
	must(t, os.Rename(sameSizeAndTime, l.Path))
	wantLoad(t, l, "replaced true, ann false, bob true")

	must(t, os.Truncate(l.Path, 0))
	for range 2 {
		wantLoad(t, l, "replaced false, ann false, bob true: [] FILE: the first column has no codes")
	}
	must(t, os.Truncate(l.Path, MaxFileBytes+1))
	wantLoad(t, l, "replaced false, ann false, bob true: [] FILE: file exceeds 512 MiB")
	must(t, os.Remove(l.Path))
	wantLoad(t, l, "replaced false, ann false, bob true: [] stat FILE: no such file")

	must(t, os.WriteFile(l.Path, []byte(ann+"\n"+bob+"\n"+strings.ToLower(ann)), 0o600))
	wantLoad(t, l, "replaced true, ann true, bob true: [rows that repeat a code, and so share its place: 1] <nil>")
}

func TestAListThatChangesWhileItIsReadStaysOutOfForce(t *testing.T) {
	l := &List{Path: writeFile(t, ann+"\n"+bob), Semaphore: "door"}
	wantLoad(t, l, "replaced true, ann true, bob true")

	must(t, os.WriteFile(l.Path, []byte(ann+"\n"), 0o600)) // an editor has written half of the file
	replaced, _, err := l.load(func() ([]uint64, []string, error) {
		defer func() { must(t, os.WriteFile(l.Path, []byte(ann+"\n"+bob+"\n"), 0o600)) }()
		return l.read()
	})
	if replaced || !errors.Is(err, ErrChanging) || !l.Has(ID("door", bob)) {
		t.Fatalf("replaced %v, with %d codes: %v", replaced, l.Len(), err)
	}
	wantLoad(t, l, "replaced true, ann true, bob true")
}

func TestTheLastStaffCodeCanBeRevoked(t *testing.T) {
	for _, rest := range []string{"", "code,name\n", "Personal\n", "#" + ann} {
		l := &List{Path: writeFile(t, ann), Semaphore: "door", MayBeEmpty: true}
		wantLoad(t, l, "replaced true, ann true")
		must(t, os.Rename(writeFile(t, rest), l.Path))
		wantLoad(t, l, "replaced true, ann false")
	}
}

func TestAHeadingDoesNotReplaceTheLastCode(t *testing.T) {
	const heading = "staffpassword"
	for _, mayBeEmpty := range []bool{true, false} {
		l := &List{Path: writeFile(t, heading+"\n"+ann), Semaphore: "door", MayBeEmpty: mayBeEmpty}
		wantLoad(t, l, "replaced true, ann true")
		for range 2 {
			must(t, os.Rename(writeFile(t, heading), l.Path))
			wantLoad(t, l, fmt.Sprintf("replaced %v, ann %v", mayBeEmpty, !mayBeEmpty))
			if l.Has(ID("door", heading)) {
				t.Fatal("the heading has become a code")
			}
		}
	}
}

func TestTooManyCodes(t *testing.T) {
	r := reader{path: "list.csv", add: func(string) {}, inBody: true, variety: variety{codes: MaxCodes - 1}}
	must(t, r.take(cell{1, ann, ann}))
	if err := r.take(cell{2, bob, bob}); fmt.Sprint(err) != "list.csv: file exceeds 2000000 codes" {
		t.Error(err)
	}
}

func TestCodeInPlaceOfAFileIsNotShown(t *testing.T) {
	for path, shown := range map[string]bool{"7K3M-9QXA-B2CD": false, "staff.csv": true} {
		list := List{Path: path}
		_, _, loadErr := list.Load()
		_, readErr := ReadFile(path)
		for _, err := range []error{loadErr, readErr} {
			if !os.IsNotExist(err) || strings.Contains(err.Error(), path) != shown {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}
