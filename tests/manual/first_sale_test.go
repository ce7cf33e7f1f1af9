package manual_test

import (
	"strings"
	"testing"
	"time"
)

// The home directory has a space and a quote, which the printed commands must survive.
const firstSalePrelude = `export HOME="$PWD/Ann's home"; mkdir "$HOME"
data=$HOME/.local/state/ticketing/gate-8080
fail() { echo "$*"; cat gate.log; exit 1; }
start_gate() { eval "exec $trial $*" >gate.log 2>&1 & gate=$!; until grep -q '^room  *http' gate.log; do kill -0 $gate; sleep 0.05; done; }
restart_gate() { stop_gate; : >gate.log; start_gate "$@"; }
sees() {
  must_wait "$1"
  grep -q ">$2<" "$1.html" || fail "$1 does not see: $2"
  if grep -qE 'decision|--open-at|ticketing semaphore' "$1.html"; then fail "$1 sees the operator's advice"; fi
}
cannot_order() { [ "$(curl -s -X POST -o /dev/null -w '%{http_code}' http://127.0.0.1:8080/checkout)" = 429 ] || fail 'a stranger can order'; }
door_has() { ticketing semaphore show door --data-dir "$data" --json >door.json; grep -q "$1" door.json || fail "no $1 in $(cat door.json)"; }
undecided() {
  ticketing status --data-dir "$data" >status.txt
  curl -sf -H "Authorization: Bearer $(cat "$data/admin-token")" "$(sed -n 's/^dashboard  *//p' gate.log)metrics" >metrics.txt
  [ "$(grep -c 'waits for a decision' status.txt)" = "$1" ] || fail "the status is $(cat status.txt)"
  grep -q "awaits_decision{semaphore=\"door\"} $1" metrics.txt || fail 'the metric is wrong'
}
printed() { grep -o "ticketing semaphore $1 .*" gate.log; }
`

// firstSale has the steps after the trial. DAY stands for a future date.
const firstSale = `: >gate.log; start_gate; must_enter buyer-1

ticketing semaphore pause door --data-dir "$data"
sees buyer-2 'The queue is paused'; cannot_order; undecided 0
ticketing semaphore resume door --data-dir "$data"
await_entry buyer-2

restart_gate "$real"
reset=$(printed reset)
sees buyer-3 'The queue is paused'; cannot_order; undecided 1

restart_gate "$real"
if printed reset; then fail 'an unchanged restart advises a reset'; fi
sees buyer-3 'The queue is paused'; undecided 1

eval "$reset" <<<door
undecided 0; door_has '"shuffle": true'; door_has '"open_at": "DAYT'; door_has '"held": 0'
sees buyer-4 'The sale has not started yet'; sees buyer-5 'The sale has not started yet'; cannot_order

restart_gate "$real"
sees buyer-4 'The sale has not started yet'; door_has '"waiting": 2'

ticketing semaphore set door --data-dir "$data" --open-at now
await_entry buyer-4; await_entry buyer-5
restart_gate "$real"
if printed reset; then fail 'a running sale gets the advice to reset it'; fi
undecided 0; must_enter buyer-4; await_entry buyer-6

ticketing semaphore close door --data-dir "$data" --reason 'Sold out'
restart_gate --open-at +72h
undecided 1; browse buyer-7; grep -q 'Sold out' buyer-7.html
eval "$(printed resume)"
undecided 0; await_entry buyer-7
`

// TestFromTrialToSale takes one installation from GATE.md's trial through a rehearsal to a sale with a draw.
func TestFromTrialToSale(t *testing.T) {
	start := installedPrograms(t)
	blocks := gateBlocks(t, "GATE.md", "background", "pause")
	shop, trial := blocks[0], blocks[1]
	sale := gateBlocks(t, "GATE.md", "real-sale", "")[0]
	day := time.Now().AddDate(0, 0, 2).Format(time.DateOnly)
	addedFlags, extendsTrial := strings.CutPrefix(strings.TrimSpace(sale.Code), strings.TrimSpace(trial.Code))
	if !extendsTrial {
		t.Fatalf("%q does not extend the trial's command", sale.Code)
	}
	variables := "trial='" + strings.TrimSpace(trial.Code) + "'\n" + `real="` + strings.ReplaceAll(addedFlags, "2027-06-01", day) + "\"\n"
	t.Log(bash(t, isolated, start+gateGuidePrelude+firstSalePrelude+variables+commands(t, shop)+"\n"+strings.ReplaceAll(firstSale, "DAY", day)))
}
