package calendar

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/router"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	head   = "room,paths,from,until,title,codes\n"
	season = head +
		"rock-presale,/club/rock/,2027-05-30T09:00+02:00,2027-06-01T09:00+02:00,Rock: members,members.csv\n" +
		"rock,/club/rock/,2027-06-01T09:00+02:00,2027-06-02T00:00+02:00,Rock night,\n" +
		"jazz,/club/jazz/ /en/jazz/,2027-06-01T09:30+02:00,,\"Jazz, live\",\n"
	seasonRead = `rock-presale [/club/rock/] 05-30T07:00 06-01T07:00 "Rock: members" etc/members.csv
rock [/club/rock/] 06-01T07:00 06-01T22:00 "Rock night" 
jazz [/club/jazz/ /en/jazz/] 06-01T07:30 01-01T00:00 "Jazz, live" 
`
)

var now = at("05-01T00:00")

func at(text string) time.Time {
	t, err := time.Parse("2006-01-02T15:04", "2027-"+text)
	if err != nil {
		panic(err)
	}
	return t
}

func describe(rooms []Room) string {
	var text strings.Builder
	for _, r := range rooms {
		const layout = "01-02T15:04"
		fmt.Fprintf(&text, "%s %s %s %s %q %s\n", r.Name, r.Paths, r.From.UTC().Format(layout), r.Until.UTC().Format(layout), r.Title, r.Codes)
	}
	return text.String()
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	replace := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(season) }
	for name, text := range map[string]string{
		"plain":                season,
		"semicolons":           replace(`"Jazz, live"`, "Jazz, live", ",", ";"),
		"tabs":                 replace(`"Jazz, live"`, "Jazz, live", ",", "\t"),
		"a hint":               "sep=,\n" + season,
		"a byte order mark":    "\ufeff" + season,
		"CRLF":                 replace("\n", "\r\n"),
		"no final line break":  strings.TrimSpace(season),
		"empty rows":           "\n" + replace("\n", "\n,,,,,\n\n"),
		"titles":               "Room\nSeason 2027; all halls, both stages,,,,\n\n" + season,
		"capitals":             replace(head, "Room,PATHS,From,Until,Title,Codes\n"),
		"spaces":               replace(`"Jazz, live"`, ` "Jazz, live" `, ",", " , ", "/ /", "/\u00a0 /"),
		"a wrapped title":      replace("Rock night", "\"Rock\u00a0\nnight\""),
		"an unnamed column":    replace("\n", ",\n"),
		"comments":             "# room,paths\n" + season + "#folk,/folk/,,,,\n# the end\n",
		"a repeated header":    replace("\njazz", "\n"+head+"jazz"),
		"other forms of times": replace("2027-05-30T09:00+02:00", "2027-05-30 07:00:00 UTC", "T09:30+02:00", " 9:30 +0200"),
		"named zones":          replace("T09:00+02:00", " 09:00 Europe/Berlin", "T09:30+02:00", " 08:30 Europe/London"),
		"notes":                replace("codes\n", "codes,Notes\n", ".csv\n", ".csv,\"#1, see /x\nor ask\"\n", ",\n", ",,\n"),
		"another order": "title;codes;until;from;paths;room\n" +
			"Rock: members;members.csv;2027-06-01T07:00Z;2027-05-30T07:00Z;/club/rock/;rock-presale\n" +
			"Rock night;;2027-06-01T22:00Z;2027-06-01T07:00Z;/club/rock/;rock\n" +
			"Jazz, live;;;2027-06-01T07:30Z;\"/club/jazz/\n/en/jazz/\";jazz\n",
	} {
		c, err := Parse("etc/rooms.csv", text, now)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := describe(c.Rooms); got != seasonRead {
			t.Errorf("%s: got\n%s", name, got)
		}
	}
}

func manyRooms(n int) string {
	text := "room,paths\n"
	for i := range n {
		text += fmt.Sprintf("r%d,/%d\n", i, i)
	}
	return text
}

func TestErrorsNameTheLine(t *testing.T) {
	const example = "or 2027-06-01T09:00+02:00"
	for _, c := range []struct {
		text string
		line int
		says string
	}{
		{"", 0, "no header"},
		{"A title\n", 0, "no header"},
		{"rock,/rock/\n", 1, "need a header"},
		{"jazz;/jazz/\nroom;paths\nrock;/rock/\n", 1, "need a header"},
		{"room,path\nrock,/rock/\n", 2, "need a header"},
		{"room,title\n", 1, "needs the columns room and paths"},
		{"Title\nroom,paths,code\n", 2, `unknown column "code"`},
		{"room,paths,Room\n", 1, "occurs twice"},
		{head + "rock,/rock/,,,Rock\n", 2, "only 5 of"},
		{head + "rock,/rock/,,,Rock, live,\n", 2, "has 7 cells"},
		{"room,paths,\nrock,/rock/,members.csv\n", 2, "without a name"},
		{head + "rock,/rock/,,,\"Rock,\n", 2, "never closed"},
		{head + "Rock,/rock/,,,,\n", 2, "lower-case"},
		{head + ",/rock/,,,,\n", 2, "needs a name"},
		{head + "..,/rock/,,,,\n", 2, "needs a name"},
		{head + strings.Repeat("a", 65) + ",/rock/,,,,\n", 2, "1 to 64"},
		{head + "rock,,,,,\n", 2, "1 to 20 paths"},
		{head + "rock," + strings.Repeat("/a ", 21) + ",,,,\n", 2, "1 to 20 paths"},
		{head + "rock,/ro.*,,,,\n", 2, "plain path"},
		{head + "rock,https://a.example/rock/,,,,\n", 2, "plain path"},
		{head + "\nrock,/rock/,2027-06-01 09:00,,,\n", 3, example},
		{head + "rock,/rock/,,01.06.2027 09:00,,\n", 2, example},
		{head + "rock,/rock/,6/1/27 9:00 AM,,,\n", 2, example},
		{head + "rock,/rock/,46539.375,,,\n", 2, example},
		{head + "rock,/rock/,2027-02-30T09:00Z,,,\n", 2, example},
		{head + "rock,/rock/,2027-03-28 02:30 Europe/Berlin,,,\n", 2, "skip that time"},
		{head + "rock,/rock/,,2027-10-31 02:30 Europe/Berlin,,\n", 2, "occurs twice"},
		{head + "rock,/rock/,2027-06-01 09:00 Europe/Berln,,,\n", 2, "no zone has the name"},
		{"notes,room,paths\n#1 event,rock,/rock/\n", 2, "move the column notes"},
		{head + "rock,/rock/,+1h,,,\n", 2, example},
		{head + "rock,/rock/,,0001-01-01T00:00Z,,\n", 2, example},
		{head + "rock,/rock/,2027-06-01T09:00Z,2027-06-01T11:00+02:00,,\n", 2, "later than from"},
		{head + "old,old,,2020-01-01T00:00Z,,\n", 2, "plain path"},
		{season + "rock,/other/,,,,\n", 5, "line 3 has the room rock too"},
		{season + "folk,/Club,2027-06-03T00:00Z,,,\n", 5, "jazz of line 4"},
		{season + "vip,/club/rock/vip/,2027-06-01T21:59Z,,,\n", 5, "rock of line 3"},
		{manyRooms(MaxRooms + 1), MaxRooms + 2, "more than 100 rooms"},
	} {
		_, err := Parse("rooms.csv", c.text, now)
		got, ok := errors.AsType[*input.Error](err)
		if !ok || got.Line != c.line || !strings.Contains(got.Cause, c.says) {
			t.Errorf("%.200q: got %v, want line %d and %q", c.text, err, c.line, c.says)
		}
	}
}

func TestEndedRowsGetOnlyASyntaxCheck(t *testing.T) {
	text := strings.ReplaceAll(manyRooms(MaxRooms), "\n", ",\n") + strings.Repeat("r1,/,2027-05-01T00:00Z\n", 2)
	c, err := Parse("rooms.csv", strings.Replace(text, "paths,", "paths,until", 1), now)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Rooms) != MaxRooms+2 || len(c.Remaining(now)) != MaxRooms {
		t.Errorf("%d rooms, of which %d remain", len(c.Rooms), len(c.Remaining(now)))
	}
}

func TestPhases(t *testing.T) {
	c, _ := Parse("rooms.csv", season, now)
	bounds := []time.Time{{}, at("05-30T07:00"), at("06-01T07:00"), at("06-01T07:30"), at("06-01T22:00"), {}}
	for i, want := range []string{"", "rock-presale", "rock", "rockjazz", "jazz"} {
		for _, moment := range []time.Time{bounds[i], bounds[i+1].Add(-time.Nanosecond)} {
			if moment.Year() <= 1 {
				continue
			}
			on := ""
			for _, room := range c.Rooms {
				if room.IsOn(moment) {
					on += room.Name
				}
			}
			phase := Phase(c.Rooms, moment)
			if on != want || !phase.From.Equal(bounds[i]) || !phase.Until.Equal(bounds[i+1]) {
				t.Errorf("at %v: %q is on during %v, want %q", moment, on, phase, want)
			}
		}
	}
}

func TestObstacles(t *testing.T) {
	room, during := Period{at("06-01T09:00"), at("06-02T00:00")}, at("06-01T11:00")
	for _, c := range []struct {
		opening, now time.Time
		open, shut   Obstacle
	}{
		{time.Time{}, now, NoObstacle, StaysShut},
		{time.Time{}, during, NoObstacle, NoObstacle},
		{room.From, now, NoObstacle, StaysShut},
		{at("06-01T10:00"), now, NoObstacle, StaysShut},
		{at("06-01T10:00"), room.From, NoObstacle, StaysShut},
		{at("06-01T10:00"), during, NoObstacle, NoObstacle},
		{at("06-01T08:59"), now, OpensBefore, OpensBefore},
		{room.Until, now, OpensAfter, OpensAfter},
		{room.Until, during, OpensAfter, OpensAfter},
		{at("04-01T10:00"), now, OpensBefore, OpensBefore}, // the room would go on without its countdown and draw
		{at("04-01T10:00"), during, NoObstacle, OpensBefore},
	} {
		for isShut, want := range map[bool]Obstacle{false: c.open, true: c.shut} {
			if got := room.Obstacle(Door{c.opening, isShut}, c.now); got != want {
				t.Errorf("an opening at %v, shut %t, seen at %v: got %d, want %d", c.opening, isShut, c.now, got, want)
			}
		}
	}
}

// FuzzParse checks what a gate relies on, and that a calendar means the same when it is rewritten.
func FuzzParse(f *testing.F) {
	f.Add(season)
	f.Add("Title\nPaths;Room\n\"/a\n/b\";a\n#b;/\n/A/c;c")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := Parse("rooms.csv", text, now)
		if err != nil {
			if _, ok := errors.AsType[*input.Error](err); !ok {
				t.Fatalf("an error without a location: %v", err)
			}
			return
		}
		rooms := c.Remaining(now)
		for _, room := range rooms {
			checkRoutable(t, rooms, room.From)
		}
		again, err := Parse("rooms.csv", format(c.Rooms), now)
		if err != nil || format(again.Rooms) != format(c.Rooms) {
			t.Fatalf("%q is not read back: %v", format(c.Rooms), err)
		}
	})
}

// checkRoutable checks that each path of a room that is on leads to that room.
func checkRoutable(t *testing.T, rooms []Room, moment time.Time) {
	var on [][]string
	for _, room := range rooms {
		if room.IsOn(moment) {
			on = append(on, room.Paths)
		}
	}
	r := router.New(on...)
	for want, paths := range on {
		for _, path := range paths {
			if got, err := r.Path(path); got != want {
				t.Fatalf("%q of %q leads to room %d: %v", path, on, got, err)
			}
		}
	}
}

func format(rooms []Room) string {
	bound := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return t.Format(time.RFC3339Nano)
	}
	text := "room,paths,from,until,title\n"
	for _, r := range rooms {
		title := strings.ReplaceAll(r.Title, `"`, `""`)
		text += fmt.Sprintf("%s,%s,%s,%s,\"%s\"\n", r.Name, strings.Join(r.Paths, " "), bound(r.From), bound(r.Until), title)
	}
	return text
}
