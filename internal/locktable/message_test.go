package locktable_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func (s *saleTable) setMessage(text string) (err error) {
	q := &locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: "door", Message: &text}
	err, q.Done = errUnanswered, func(_ locktable.SemaphoreView, failure error) { err = failure }
	s.SubmitSemaphore(s.now, q)
	s.flush()
	return err
}

func TestLongMessageIsRejected(t *testing.T) {
	s := newSaleTable(roomy)
	s.play("op sets door capacity=1")
	if err := s.setMessage(strings.Repeat("x", locktable.MaxSemaphoreMessageBytes+1)); !errors.Is(err, locktable.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
}

func TestMessageSurvivesControlsReplayAndSnapshot(t *testing.T) {
	const text = "Stehplätze sind <b>ausverkauft</b>"
	g := newGoldenSale()
	must(g.setMessage(text) == nil, "the message was rejected")
	for _, line := range []string{"op pauses door", "op resumes door", "op sets door capacity=3", "op purges door"} {
		g.play(line)
		if got := g.door().Message; got != text {
			t.Errorf("after %q the message is %q", line, got)
		}
	}

	replica := newSaleTable(roomy)
	replica.Lose(0)
	for _, b := range g.log {
		commit(t, replica.Table, b)
	}
	replica.failover()
	if got := replica.door().Message; got != text {
		t.Errorf("after a replay and a snapshot the message is %q", got)
	}

	g.play("op closes door reason=over")
	if got := g.door().Message; got != "" {
		t.Errorf("after a closure with a reason the message is %q", got)
	}
	must(g.setMessage(text) == nil, "the message was rejected")
	if err := g.setMessage(""); err != nil || g.door().Message != "" {
		t.Errorf("after its removal: %q, %v", g.door().Message, err)
	}
}

func TestStoredClosureKeepsItsMessage(t *testing.T) {
	s := newSaleTable(roomy)
	must(s.Restore(0, hexFile(t, goldenFile(locktable.FormatMessages, "snapshot"))) == nil, "the snapshot does not restore")
	if v := s.door(); v.Message != "Stehplätze sind <b>ausverkauft</b>" || v.Reason != "over" {
		t.Errorf("message %q, reason %q", v.Message, v.Reason)
	}
}
