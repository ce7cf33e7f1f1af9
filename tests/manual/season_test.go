package manual_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const seasonShop = `mkdir -p shop/club/rock shop/club/jazz
python3 -m http.server --bind 127.0.0.1 8345 --directory shop 2>/dev/null &
await_port 8345
exec <<<jazz
await_page() { for _ in {1..600}; do browse buyer-1 "$1" >/dev/null; ! grep -q "$2" buyer-1.html || return 0; sleep 0.1; done; exit 1; }
`

// seasonEdits follows the page's advice for the season, without a restart.
const seasonEdits = `must_enter buyer-1 club/rock/
sed -i -E '/^rock-presale/s/,[0-9][^,]*,/,,/' sale/rooms.csv
await_page club/rock/ '"state":"code"'
must_enter buyer-1 club/jazz/
sed -i -E -e 's/^rock-presale/#&/' -e '/^rock,/s/,[0-9][^,]*,/,,/' sale/rooms.csv
await_page club/rock/ '"state":"countdown"'
if ticketing gate rooms sale/rooms.csv --data-dir sale; then exit 1; fi # jazz is canceled, but still listed
sed -i 's/^jazz/#&/' sale/rooms.csv` + mustPassCheck + `
` + seasonRepeat + seasonLatePostponement + `
ticketingd backup sale backup
cmp sale/rooms.csv backup/rooms.csv
cmp sale/members.csv backup/members.csv
`

// seasonRehearsal leaves a tester in the queue of jazz.
const seasonRehearsal = `cp sale/rooms.csv planned.csv
sed -i -E '/^jazz/s/,[0-9][^,]*,/,,/' sale/rooms.csv
await_page en/jazz/ '"state":"countdown"'
mv planned.csv sale/rooms.csv
ticketing gate rooms sale/rooms.csv --data-dir sale | grep 'warning: 1 waiting'
`

// seasonPostponement follows the new opening of rock with its row, and then with its presale.
const seasonPostponement = `
sed -i '/^rock,/s/-06-01 /-06-08 /' sale/rooms.csv
ticketing gate rooms sale/rooms.csv --data-dir sale | grep 'warning: anyone can order for 168h'
sed -i '/^rock-presale,/s/-06-01 /-06-08 /' sale/rooms.csv`

// seasonRepeat sells jazz again under a new name, and then under the name of its closed door.
const seasonRepeat = `echo 'encore,/club/jazz/,,,Encore,' >>sale/rooms.csv
ticketing semaphore set encore --data-dir sale --capacity 50000 --rate 2/s --open-at +24h` + mustPassCheck + `
await_page club/jazz/ '"state":"countdown"'
sed -i 's/^encore/jazz/' sale/rooms.csv
await_page club/jazz/ '"state":"closed"'
ticketing semaphore reset jazz --data-dir sale --open-at +24h <<<jazz` + mustPassCheck + `
await_page club/jazz/ '"state":"countdown"'`

// seasonLatePostponement opens jazz, and then moves only its opening.
const seasonLatePostponement = `
ticketing semaphore set jazz --data-dir sale --open-at now
await_page club/jazz/ 'Directory listing'
ticketing semaphore set jazz --data-dir sale --open-at +48h
[ "$(browse buyer-2 club/jazz/)" = 429 ]`

// seasonOfYears has 105 small sales, which is more than a calendar or a scrape has room for. It needs the function end_sale.
// The sales of a round overlap, because the gate takes a second to read each edit.
const seasonOfYears = `
sed -i 's/^jazz/#&/' sale/rooms.csv
for round in {1..5}; do
  rooms=$(echo past-$round-{1..21})
  rm buyer-1.jar
  for room in $rooms; do
    mkdir "shop/$room"
    echo "$room,/$room/,,,Past," >>sale/rooms.csv
    ticketing semaphore set "$room" --data-dir sale --capacity 9 --open-at +1h
  done
  for room in $rooms; do
    await_page "$room/" '"state":"countdown"'
    ticketing semaphore set "$room" --data-dir sale --open-at now
  done
  for room in $rooms; do
    await_page "$room/" 'Directory listing'
    ticketing semaphore purge "$room" --data-dir sale --holders --yes
    end_sale "$room"
  done
  sed -i "/^past-$round-/s/,,,/,,2020-01-01 00:00 UTC,/" sale/rooms.csv
done >/dev/null
echo 'present,/club/present/,,,Present,' >>sale/rooms.csv
ticketing semaphore set present --data-dir sale --capacity 9 --rate 2/s --open-at +10m` + mustPassCheck + `
await_page club/present/ '"state":"countdown"'
admin() { curl -sf -H @- <<<"Authorization: Bearer $(cat sale/admin-token)" "http://$(grep -Eo '127.0.0.1:[0-9]+' sale/admin-access.json | head -1)$1"; }
[ "$(admin '/semaphores?prefix=past-' | grep -c '"granted": [1-9]')" = 105 ]
admin '/semaphores?limit=10' | grep '"present"'
admin /metrics | grep 'ticketing_semaphore_capacity{semaphore="present"}'
`

// mustPassCheck also fails on a warning.
const mustPassCheck = `
ticketing gate rooms sale/rooms.csv --data-dir sale >report
if grep warning report; then exit 1; fi`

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
		if strings.Contains(b.Code, "semaphore reset") {
			step = mustPassCheck + "\n" + seasonRehearsal + step + mustPassCheck
		}
		if strings.Contains(b.Code, "-06-08 ") {
			step += seasonPostponement + mustPassCheck
		}
		if has(b, "ends") { // the presale is still needed
			step = "end_sale() {\n" + strings.ReplaceAll(b.Code, "rock-presale", `"$1"`) + "}"
		}
		steps = append(steps, step)
	}
	out := bash(t, isolated, strings.Join(append(steps, seasonEdits, seasonOfYears), "\necho '"+separator+"'\n"))
	t.Log(out)
	compare(t, page.Blocks, strings.Split(out, separator)[1:])
}
