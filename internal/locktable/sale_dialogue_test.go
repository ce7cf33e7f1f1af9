package locktable_test

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// TestSaleDialogues plays testdata/sales/*.txt. They extend the scripts of TestDialogues; the speaker's name is the reservation ID.
//
//	table reservations=2 max-lease=40s
//	alice puts a1 a2 queue           or sem=door; lease=30s idle=5m claim=30s lot=7 as=web max-wait=2s; park for a long poll
//	alice waits, gets, renews, deletes    with serial=3, lease=1m, park, patient, leave; forbidden makes Allow return false
//	alice changes a1 a3, is-promoted, is-removed, is-shown
//	alice unparks, is-interrupted    ends her long poll
//	alice looks-up a1 a2
//	op sets door capacity=2 rate=5 open-at=10s shuffle=on     the rate is per second; open-at may be now
//	op pauses, resumes, closes, removes, shows door           closes takes reason=sold-out
//	op purges door, counts-funnel door, lists door            purges takes holders=on, and lists limit=2 from=away
//	n1 skews 1s                                               SetWallClock
//	n1 audits                                                 its events are part of the answers from now on
func TestSaleDialogues(t *testing.T) {
	files, _ := filepath.Glob("testdata/sales/*.txt")
	if len(files) == 0 {
		t.Fatal("found no scripts")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			for _, atOnce := range []bool{false, true} {
				d := newDialogue(true)
				d.atOnce = atOnce
				d.reset(nil)
				playFile(t, file, d)
			}
		})
	}
}

var (
	reservationVerbs = map[string]locktable.ReservationOp{
		"puts": locktable.PutReservation, "waits": locktable.WaitReservation, "gets": locktable.GetReservation,
		"renews": locktable.RenewReservation, "deletes": locktable.DeleteReservation, "changes": locktable.ChangeReservation,
		"is-promoted": locktable.PromoteReservation, "is-removed": locktable.RemoveReservation,
	}
	semaphoreVerbs = map[string]locktable.SemaphoreOp{
		"sets": locktable.SetSemaphore, "pauses": locktable.PauseSemaphore, "resumes": locktable.ResumeSemaphore,
		"closes": locktable.CloseSemaphore, "removes": locktable.DeleteSemaphore, "purges": locktable.PurgeSemaphore,
	}
)

// saySale plays a line if it has one of the verbs of TestSaleDialogues.
func (d *dialogue) saySale(words []string) bool {
	n := d.node(words[0])
	if n == nil {
		n = d.person(words[0]).node
	}
	table, _ := n.table.(real)
	say := func(text string) { d.out = append(d.out, words[0]+" <- "+text) }
	switch verb := words[1]; {
	case reservationVerbs[verb] != 0:
		q := parseReservation(words)
		q.Done = func(v locktable.Reservation, err error) {
			if v.Ended == 0 {
				say(describeReservation(v, err))
				return
			}
			say(describeReservation(v, err) + " ended=" + v.Ended.String())
		}
		if q.Park {
			d.person(words[0]).poll = q
		}
		table.SubmitReservation(d.now, q)
	case semaphoreVerbs[verb] != 0:
		q := parseSemaphore(words)
		q.Done = func(_ locktable.SemaphoreView, err error) { say(describeReservation(locktable.Reservation{}, err)) }
		table.SubmitSemaphore(d.now, q)
	case verb == "unparks":
		table.Unpark(d.now, d.person(words[0]).poll)
	case verb == "is-interrupted":
		table.Interrupt(d.now, d.person(words[0]).poll)
	case verb == "shows":
		v, _ := table.Semaphore(d.now, words[2])
		say(fmt.Sprintf("%v held=%d offered=%d waiting=%d missed=%d stalled=%v", v.State, v.Held, v.Offered, v.Waiting, v.MissedOffers, v.Stalled))
	case verb == "looks-up":
		for _, key := range words[2:] {
			say(key + " " + []string{"free", "held", "queued"}[table.LookupKey(key)])
		}
	case verb == "skews":
		table.SetWallClock(d.now, d.now+span(words[2]))
	default:
		return d.sayAsOperator(table, words, say)
	}
	return true
}

func parseReservation(words []string) *locktable.ReservationRequest {
	opts, keys := options(words[2:])
	has := func(flag string) bool {
		keys = slices.DeleteFunc(keys, func(w string) bool { return w == flag })
		return slices.Contains(words, flag)
	}
	allowed := !has("forbidden")
	q := &locktable.ReservationRequest{
		Op: reservationVerbs[words[1]], ID: words[0], Client: cmp.Or(opts["as"], "-"), Park: has("park"), Patient: has("patient"),
		Leave: has("leave"), MaxWait: span(cmp.Or(opts["max-wait"], "0")),
		Serial: number(cmp.Or(opts["serial"], "0")), Lot: number(cmp.Or(opts["lot"], "0")),
		Allow: func(locktable.KeySet, string) bool { return allowed },
		Terms: locktable.Terms{
			Semaphore: opts["sem"], Queue: has("queue"),
			Lease: span(cmp.Or(opts["lease"], "30s")), Idle: span(cmp.Or(opts["idle"], "5m")), Claim: span(cmp.Or(opts["claim"], "30s")),
		},
	}
	q.Terms.Keys = keySet(keys...)
	q.Keys, q.Note = q.Terms.Keys, "op"
	if q.Op == locktable.RenewReservation {
		q.Lease = span(cmp.Or(opts["lease"], "0"))
	}
	return q
}

func parseSemaphore(words []string) *locktable.SemaphoreRequest {
	opts, _ := options(words[3:])
	q := &locktable.SemaphoreRequest{Op: semaphoreVerbs[words[1]], Name: words[2], Reason: opts["reason"], Note: words[0]}
	q.Holders = opts["holders"] == "on"
	if v, ok := opts["capacity"]; ok {
		q.Capacity = new(int(number(v)))
	}
	if v, ok := opts["rate"]; v == "0" {
		q.Rate = &locktable.Rate{}
	} else if ok {
		q.Rate = &locktable.Rate{Grants: int(number(v)), Per: time.Second}
	}
	if v, ok := opts["open-at"]; v == "now" {
		q.OpenAt = &time.Time{}
	} else if ok {
		q.OpenAt = new(time.Unix(0, 0).UTC().Add(span(v)))
	}
	if v, ok := opts["shuffle"]; ok {
		q.Shuffle = new(v == "on")
	}
	return q
}

func describeReservation(v locktable.Reservation, err error) string {
	switch {
	case err != nil:
		return strings.TrimSuffix(fmt.Sprintf("%v: %s%s", err, v.Reason, strings.Join(v.Taken, " ")), ": ")
	case v.State == 0:
		return "done"
	case v.State == locktable.ReservationOffered:
		return fmt.Sprintf("offered token=%d expires=%v", v.Token, v.ExpiresIn)
	case v.State == locktable.ReservationHeld:
		return fmt.Sprintf("held %s serial=%d token=%d expires=%v", strings.Join(v.Keys, " "), v.Serial, v.Token, v.ExpiresIn)
	}
	text := fmt.Sprintf("waiting ahead=%d poll=%v", v.Ahead, v.PollAfter)
	if v.ETA > 0 {
		text += fmt.Sprintf(" eta=%v", v.ETA)
	}
	if v.Blocked != locktable.SemaphoreOpen {
		text += " " + v.Blocked.String()
	}
	return text
}
