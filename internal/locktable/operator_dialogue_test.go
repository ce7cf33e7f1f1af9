package locktable_test

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// sayAsOperator plays the verbs of TestSaleDialogues that only read.
func (d *dialogue) sayAsOperator(table real, words []string, say func(string)) bool {
	switch words[1] {
	case "is-shown":
		found := table.FindReservations(d.now, words[0])
		for _, v := range found {
			say(describeView(v))
		}
		if len(found) == 0 {
			say("unknown")
		}
	case "lists":
		opts, _ := options(words[3:])
		for from, more := opts["from"], true; more; more = from != "" {
			page, err := table.ListReservations(d.now, words[2], from, int(number(cmp.Or(opts["limit"], "100"))))
			var ids []string
			for _, v := range page.Reservations {
				ids = append(ids, v.ID)
			}
			if err != nil {
				ids = []string{err.Error()}
			}
			say("page: " + cmp.Or(strings.Join(ids, " "), "empty"))
			from = page.Next
		}
	case "counts-funnel":
		v, _ := table.Semaphore(d.now, words[2])
		say(fmt.Sprintf("%+v away=%d purging=%d visit=%v", v.Funnel, v.Away, v.Purging, v.Visit))
	case "audits":
		table.SetWitness(narrator(say))
	default:
		return false
	}
	return true
}

func describeView(v locktable.ReservationView) string {
	since := func(at time.Time) time.Duration { return time.Duration(at.UnixNano()) }
	words := append([]string{v.Client, v.State.String(), v.Semaphore}, v.Keys...)
	add := func(applies bool, format string, args ...any) {
		if applies {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(v.State == locktable.ReservationWaiting, "ahead=%d", v.Ahead)
	add(v.Away, "away")
	add(v.Overdue, "overdue")
	add(v.Promoted, "promoted")
	add(v.MissedOffers > 0, "missed=%d", v.MissedOffers)
	add(v.Token != 0, "token=%d expires=%v", v.Token, v.ExpiresIn)
	add(!v.LastRequest.IsZero(), "seen=%v", since(v.LastRequest))
	add(v.State == 0, "%v at=%v was-held=%v", v.Ended, since(v.EndedAt), v.WasHeld)
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// narrator is a witness that says what it is told.
type narrator func(string)

func (say narrator) Granted(g *locktable.GrantEvent) {
	say(fmt.Sprintf("grant %v token=%d id=%q replaces=%d", keysOf(g.Keys), g.Token, g.ID, g.Replaces))
}

func (say narrator) Ended(e *locktable.EndEvent) {
	why := []string{"release", "expiry", "revoke", "operator"}[e.Why]
	say(fmt.Sprintf("%s %v token=%d id=%q ended=%q note=%q", why, keysOf(e.Keys), e.Token, e.ID, e.Ended, e.Note))
}

func (say narrator) WaiterChanged(e *locktable.WaiterEvent) {
	what := cmp.Or(e.Ended.String(), "promoted")
	say(fmt.Sprintf("waiter event %d: %s %s at %s%v waited=%v note=%q", e.Seq, e.ID, what, e.Semaphore, keysOf(e.Keys), e.Waited, e.Note))
}

func (say narrator) SemaphoreChanged(e *locktable.SemaphoreEvent) {
	say(fmt.Sprintf("change %d: %v waiters=%d holders=%d", e.Seq, e.Op, e.PurgedWaiters, e.PurgedHolders))
}

func (narrator) Restored(locktable.Token) {}
