package operator

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/audit"
)

func TestShopHealthIsPrinted(t *testing.T) {
	slow := &answer.Shop{PerSecond: 12, Mean: 1.5, Failures: 0.02}
	for want, s := range map[string]*answer.Semaphore{
		"rate unlimited held 0": {},
		"shop FAILING shop requests 3.0/s shop failures 100.0 % brake off": {Shop: &answer.Shop{PerSecond: 3, Failures: 1, Failing: true}},
		"shop response time 1.5s shop failures 2.0 % brake ready":          {Shop: slow, Brake: &answer.Brake{Slow: 2}},
		"brake limit 2.50/s; the mean response":                            {Shop: slow, Brake: &answer.Brake{Slow: 1, Mean: 1.7, Limit: 2.5}, Braking: true},
		"brake limit 2.50/s, and rising":                                   {Shop: slow, Brake: &answer.Brake{Slow: 2, Mean: 1.7, Limit: 2.5}, Braking: true},
		"is --slow too low?":                                               {Shop: slow, Brake: &answer.Brake{Slow: 1, Mean: 1.7, Starved: true}, Braking: true},
	} {
		var d details
		var out strings.Builder
		d.semaphore(s)
		if err := d.print(&out); err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("want %q, got %v:\n%s", want, err, &out)
		}
	}
}

func TestAuditShowsTheMessageAsText(t *testing.T) {
	change := &audit.SemaphoreChange{Name: "door", Change: "set", Message: "Sold out\x1b[2J"}
	got := changeInWords(&audit.Event{Event: audit.Semaphore, Semaphore: change})
	if want := `, message "Sold out\x1b[2J"`; !strings.Contains(got, want) {
		t.Errorf("got %q, want %s", got, want)
	}
}
