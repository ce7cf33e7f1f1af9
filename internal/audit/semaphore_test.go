package audit

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func change(seq uint64, next locktable.Token, op locktable.SemaphoreOp) func(locktable.Witness) {
	return func(w locktable.Witness) {
		w.(locktable.SemaphoreWitness).SemaphoreChanged(&locktable.SemaphoreEvent{
			Seq: seq, Op: op, Next: next, Micros: start, Note: "10.0.0.5",
			Semaphore: locktable.SemaphoreView{Name: "door", Rate: locktable.Rate{Grants: 5, Per: time.Minute}},
		})
	}
}

var saleLog = []func(locktable.Witness){
	change(1, 1, locktable.SetSemaphore), change(2, 1, locktable.OpenSemaphore),
	func(w locktable.Witness) {
		w.Granted(&locktable.GrantEvent{Token: 1, Keys: set("door#0"), Serial: 88, Micros: start})
	},
	change(3, 2, locktable.PauseSemaphore), end(1, 2, locktable.ByRelease, "door#0"), change(4, 2, locktable.ResumeSemaphore),
	grant(2, "seat"),
}

func TestSaleEventsAreWrittenOnceAcrossRestarts(t *testing.T) {
	want := write(t, t.TempDir(), saleLog...)
	for _, text := range []string{
		`"token":1,"keys":["door#0"],"serial":88}`,
		`"event":"semaphore","next":1,"note":"10.0.0.5","seq":1,"semaphore":{"name":"door","change":"set","state":"open","capacity":0,"rate":"5/m"}}`,
	} {
		if !strings.Contains(want, text) {
			t.Errorf("no %s in\n%s", text, want)
		}
	}
	for stopped := range len(saleLog) + 1 {
		for from := range stopped + 1 {
			dir := t.TempDir()
			write(t, dir, saleLog[:stopped]...)
			if got := write(t, dir, saleLog[from:]...); got != want {
				t.Fatalf("stopped after %d events, replayed from %d:\n%swant\n%s", stopped, from, got, want)
			}
		}
	}
}

func TestSemaphoreChangesAreMergedAndChecked(t *testing.T) {
	dirOf := func(events ...func(locktable.Witness)) string {
		dir := t.TempDir()
		write(t, dir, events...)
		return dir
	}
	whole := dirOf(saleLog...)
	r, events := check(t, Filter{Keys: []string{"door"}}, dirOf(saleLog[5:]...), whole)
	if len(r.Faults)+len(r.Unproven) > 0 || r.Ends != 1 || len(events) != 4 {
		t.Errorf("a late and a complete member: %+v, %q", r, events)
	}
	r, _ = check(t, Filter{}, whole, dirOf(change(1, 1, locktable.CloseSemaphore)))
	if len(r.Faults) != 1 || !strings.HasPrefix(r.Faults[0], "semaphore change 1: members disagree") {
		t.Errorf("conflicting members: %q", r.Faults)
	}
	r, _ = check(t, Filter{}, dirOf(slices.Concat(saleLog[:3], saleLog[4:])...))
	if !slices.Equal(r.Unproven, []string{"no file has semaphore changes 3 to 3"}) {
		t.Errorf("a missing change: %q", r.Unproven)
	}
	for prefix, want := range map[string]int{"": 7, "door": 6, "seat": 1} {
		var out strings.Builder
		if err := Copy(&out, whole, prefix, time.Time{}); err != nil || strings.Count(out.String(), "\n") != want {
			t.Errorf("prefix %q: %v, want %d lines in\n%s", prefix, err, want, &out)
		}
	}
}
