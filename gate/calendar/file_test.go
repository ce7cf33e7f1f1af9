package calendar

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	rockRow = "rock,/rock/,,,Rock,\n"
	jazzRow = "jazz,/jazz/ /en/jazz/,,2027-06-01T09:00+05:30,Jazz,\n"
	galaRow = "gala,/gala/,2027-06-01T09:00Z,,Gala,members.csv\n"
	three   = head + rockRow + jazzRow + galaRow
)

// followed is a File with the calendar that it has last applied.
type followed struct {
	*File
	t       *testing.T
	applied *Calendar
	veto    error
}

func follow(t *testing.T, text string) *followed {
	f := &followed{t: t}
	path := filepath.Join(t.TempDir(), "rooms.csv")
	f.must(os.WriteFile(path, []byte(text), 0o600))
	var err error
	f.File, err = Open(path, now, func(c *Calendar) error {
		if f.veto == nil {
			f.applied = c
		}
		return f.veto
	})
	f.must(err)
	t.Cleanup(f.Close)
	return f
}

func (f *followed) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *followed) overwrite(text string) { f.must(os.WriteFile(f.path, []byte(text), 0o600)) }

func (f *followed) replace(text string) {
	f.must(os.WriteFile(f.path+".new", []byte(text), 0o600))
	f.must(os.Rename(f.path+".new", f.path))
}

func (f *followed) settle() error {
	f.Reload(now)
	return f.Reload(now)
}

func (f *followed) wantRooms(want string) {
	f.t.Helper()
	var names []string
	for _, room := range f.applied.Rooms {
		names = append(names, room.Name)
	}
	if got := strings.Join(names, " "); got != want {
		f.t.Fatalf("the rooms are %q, want %q", got, want)
	}
}

func (f *followed) wantError(says string) {
	f.t.Helper()
	if err := f.settle(); err == nil || !strings.Contains(err.Error(), says) {
		f.t.Fatalf("got %v, want %q", err, says)
	}
}

func TestATextIsAppliedOnceItIsSeenTwice(t *testing.T) {
	f := follow(t, head+rockRow)
	for _, text := range []string{"", head, head + jazzRow, head + jazzRow + rockRow} {
		f.overwrite(text)
		f.must(f.Reload(now))
		f.wantRooms("rock")
	}
	f.must(f.Reload(now))
	f.wantRooms("jazz rock")
}

func TestAFailureLastsUntilItIsMended(t *testing.T) {
	f := follow(t, three)
	f.must(os.Remove(f.path))
	f.wantError("no such file")
	f.replace(three + "folk\n")
	f.wantError("line 5")
	f.replace(three + "\xff\n")
	f.wantError("encoding")
	f.replace(three)
	f.must(f.Reload(now))

	f.veto = errors.New("unreadable codes")
	f.replace(head + galaRow)
	f.wantError("unreadable codes")
	f.wantRooms("rock jazz gala")
	f.veto = nil
	f.must(f.Reload(now))
	f.wantRooms("gala")
}

// A writer dies after each byte in turn. Only a cut between two rows that arrives by a
// rename is the same as a deletion.
func TestACutFileChangesNothing(t *testing.T) {
	for _, whole := range []string{
		three,
		strings.TrimSpace(three),
		strings.ReplaceAll(three, "\n", "\r\n"),
		"room,paths\nrock,/rock/\njazz,/jazz/ /en/jazz/\n",
		"room,paths,until\nrock,/rock/,\njazz,/jazz/,2027-06-01T09:00+05:30\n",
	} {
		f := follow(t, whole)
		want := describe(f.applied.Rooms)
		for size := range len(strings.TrimSpace(whole)) {
			cut := whole[:size]
			f.overwrite(cut)
			if f.settle() == nil || describe(f.applied.Rooms) != want {
				t.Fatalf("%q is accepted", cut)
			}
			if strings.HasSuffix(whole, "\n") && strings.TrimSpace(cut) == cut {
				f.replace(cut)
				f.wantError("rooms.csv")
			}
		}
	}
}

func TestAnEditThatIsCutChangesNothing(t *testing.T) {
	f := follow(t, three)
	f.overwrite(head + strings.Replace(rockRow, "Rock", "Rock night", 1) + jazzRow)
	f.wantError("cut off before the room gala")
}

func TestACutAfterANewRowChangesNothing(t *testing.T) {
	const folkRow = "folk,/folk/,,,Folk,members.csv\n"
	f := follow(t, three)
	f.overwrite(head + rockRow + folkRow)
	f.wantError("cut off before the room jazz")
	f.replace(head + rockRow + jazzRow + strings.TrimSuffix(folkRow, "members.csv\n"))
	f.wantError("cut off before the room gala")
	f.wantRooms("rock jazz gala")

	f.overwrite(head + rockRow + "#" + jazzRow + folkRow)
	f.must(f.settle())
	f.wantRooms("rock folk")
}

func TestWaysToRemoveARoom(t *testing.T) {
	for name, c := range map[string]struct {
		save       func(*followed, string)
		text, want string
	}{
		"the last row, by a rename": {(*followed).replace, head + rockRow + jazzRow, "rock jazz"},
		"all rows, by a rename":     {(*followed).replace, head, ""},
		"another row":               {(*followed).overwrite, head + rockRow + galaRow, "rock gala"},
		"a comment":                 {(*followed).overwrite, head + rockRow + jazzRow + "# " + galaRow, "rock jazz"},
		"a new name":                {(*followed).overwrite, strings.Replace(three, "gala,", "ball,", 1), "rock jazz ball"},
		"a new order":               {(*followed).overwrite, head + galaRow + rockRow, "gala rock"},
		"no final line break":       {(*followed).overwrite, strings.TrimSpace(head + galaRow), "gala"},
		"only its codes":            {(*followed).overwrite, strings.Replace(three, "members.csv", "", 1), "rock jazz gala"},
	} {
		t.Run(name, func(t *testing.T) {
			f := follow(t, three)
			c.save(f, c.text)
			f.must(f.settle())
			f.wantRooms(c.want)
		})
	}
	t.Run("a last row that has ended", func(t *testing.T) {
		f := follow(t, head+rockRow+"old,/old/,,2020-01-01T00:00Z,,\n")
		f.overwrite(head + rockRow)
		f.must(f.settle())
		f.wantRooms("rock")
	})
	t.Run("a comment, whatever the first column", func(t *testing.T) {
		f := follow(t, "paths,room\n/rock/,rock\n")
		f.overwrite("paths,room\n#/rock/,rock\n")
		f.must(f.settle())
		f.wantRooms("")
	})
}
