package raftglue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// A mistyped slot must not cost a cluster that has lost one member a second one.
func TestReplaceEvictsNobodyForANewcomerOfAnotherSlot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		dead := (l.slotNow() + 1) % 3
		follower := (dead + 1) % 3
		w.kill(dead)
		const to = "10.0.1.0:5225"
		w.members = slices.Clone(w.members)
		w.members[dead] = to
		w.start(dead)
		term := l.Status().Term
		for _, slot := range []int{follower, l.slotNow()} {
			err := w.operator(w.members).Replace(slot, to)
			if err == nil || !strings.Contains(err.Error(), fmt.Sprint("lists it in slot ", dead)) {
				t.Fatalf("replace %d: %v", slot, err)
			}
		}
		wait(time.Second)
		s := l.Status()
		admitted := slices.ContainsFunc(s.Members, func(m peers.MemberStatus) bool { return m.Client == to })
		if admitted || len(s.Members) != 3 || s.Term != term {
			t.Errorf("after the refusals: %+v", s)
		}
		if err := w.operator(w.members).Replace(dead, to); err != nil {
			t.Errorf("replace %d: %v", dead, err)
		}
	})
}
