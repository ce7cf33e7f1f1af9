package docs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/markdown"
)

const seasonShop = `mkdir -p shop/club/rock shop/club/jazz
python3 -m http.server --bind 127.0.0.1 8345 --directory shop 2>/dev/null &
await_port 8345
`

// seasonEdits follows the page's advice for the season, without a restart.
const seasonEdits = `await_room 8080
await_page() { for _ in {1..600}; do browse buyer-1 "$1" >/dev/null; ! grep -q "$2" buyer-1.html || return 0; sleep 0.1; done; exit 1; }
must_enter buyer-1 club/rock/
sed -i -E '/^rock-presale/s/,[0-9][^,]*,/,,/' rooms.csv
await_page club/rock/ '"state":"code"'
must_enter buyer-1 club/jazz/
sed -i -E -e 's/^rock-presale/#&/' -e '/^rock,/s/,[0-9][^,]*,/,,/' rooms.csv
await_page club/rock/ '"state":"countdown"'
ticketing gate rooms rooms.csv --data-dir sale
`

// TestSeason follows SEASON.md by the rules of TestTutorials, in a year that lies ahead.
func TestSeason(t *testing.T) {
	start := installedPrograms(t)
	page, err := markdown.Read("SEASON.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := []string{start + gateGuidePrelude + seasonShop}
	for _, b := range page.Blocks {
		b.Code = strings.ReplaceAll(b.Code, "2027-", fmt.Sprint(time.Now().Year()+1, "-"))
		step := commands(t, b)
		if has(b, "background") {
			step += "\nawait_room 8080"
		}
		steps = append(steps, step)
	}
	out := bash(t, isolated, strings.Join(append(steps, seasonEdits), "\necho '"+separator+"'\n"))
	t.Log(out)
	compare(t, page.Blocks, strings.Split(out, separator)[1:])
}
