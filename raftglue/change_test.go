package raftglue

import (
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// memberAt is a life of the member in a slot.
func memberAt(slot int, life string) peers.Member {
	var inc peers.Incarnation
	copy(inc[:], life)
	return peers.Member{Slot: slot, Client: fmt.Sprintf("c%d:1", slot), Peer: fmt.Sprintf("p%d:1", slot), Inc: inc}
}

// seatAt is that member's seat, with the letters of TestNextChange.
func seatAt(slot int, life, how string) seat {
	s := seat{Member: memberAt(slot, life), live: true, applied: 10}
	for _, c := range how {
		switch c {
		case 'v':
			s.voter = true
		case '-':
			s.live = false
		case 'x':
			s.live, s.gone = false, true
		case 'c':
			s.caughtUp = true
		case 's':
			s.applied = 9
		case 'o':
			s.leftOver, s.Client = true, "elsewhere:1"
		}
	}
	return s
}

// TestNextChange states, for three members, which change is due. A line names the seats in the table and who asks to be
// taken in: v voter, l learner; + lives, - does not answer, x gone; c caught up, s lags behind the latest change; o at another
// address, and nobody gives it the slot.
func TestNextChange(t *testing.T) {
	at, st := memberAt, seatAt
	ask := func(m peers.Member) []wanted { return []wanted{{m, false}} }
	a, b := st(0, "a", "v"), st(1, "b", "v")
	self := serverID(a.Member)
	for _, c := range []struct {
		name    string
		seats   []seat
		joiners []wanted
		want    changeKind
		who     string
	}{
		{"nothing to do", []seat{a, b, st(2, "c", "v")}, nil, noChange, ""},
		{"a new life asks for a dead one's slot", []seat{a, b, st(2, "c", "vx")}, ask(at(2, "d")), addLearner, "d"},
		{"the old one may yet live", []seat{a, b, st(2, "c", "v-")}, ask(at(2, "d")), noChange, ""},
		{"a learner behind", []seat{a, b, st(2, "c", "vx"), st(2, "d", "l")}, ask(at(2, "d")), noChange, ""},
		{"a learner caught up", []seat{a, b, st(2, "c", "vx"), st(2, "d", "lc")}, ask(at(2, "d")), removeMember, "c"},
		{"the slot is free", []seat{a, b, st(2, "d", "lc")}, ask(at(2, "d")), promote, "d"},
		{"it is silent now", []seat{a, b, st(2, "d", "lc-")}, ask(at(2, "d")), noChange, ""},
		{"a voter has not applied the last change", []seat{a, st(1, "b", "vs"), st(2, "d", "lc")}, ask(at(2, "d")), noChange, ""},
		{"the learner has died, and its next life asks", []seat{a, b, st(2, "d", "x")}, ask(at(2, "e")), removeMember, "d"},
		{"the learner is silent, and its next life asks", []seat{a, b, st(2, "d", "-")}, ask(at(2, "e")), removeMember, "d"},
		{"a learner gone, nobody asks", []seat{a, b, st(2, "d", "x")}, nil, removeMember, "d"},
		{"a learner lives, and has not asked this leader yet", []seat{a, b, st(2, "d", "")}, nil, noChange, ""},
		{"a learner lives, and another asks for its slot", []seat{a, b, st(2, "d", "")}, ask(at(2, "e")), noChange, ""},
		{"only the leader lives", []seat{a, st(1, "b", "vx"), st(2, "c", "vx")}, ask(at(2, "d")), noChange, ""},
		{"replacing one that lives", []seat{a, b, st(2, "c", "v"), st(2, "d", "lc")}, []wanted{{at(2, "d"), true}}, promote, "d"},
		{"a replacement that was given up", []seat{a, b, st(2, "c", "v"), st(2, "d", "lco")}, ask(at(2, "d")), removeMember, "d"},
		{"the same, and the old one may be dead", []seat{a, b, st(2, "c", "v-"), st(2, "d", "lco")}, ask(at(2, "d")), noChange, ""},
		{"the same, and the slot is free", []seat{a, b, st(2, "d", "lco")}, ask(at(2, "d")), promote, "d"},
		{"replaced", []seat{a, b, st(2, "c", "v"), st(2, "d", "v")}, nil, removeMember, "c"},
		{"replaced, and dead", []seat{a, b, st(2, "c", "vx"), st(2, "d", "v")}, nil, removeMember, "c"},
		{"replaced, and the new one is dead", []seat{a, b, st(2, "c", "v"), st(2, "d", "vx")}, nil, removeMember, "d"},
		{"replaced, and the new one may yet live", []seat{a, b, st(2, "c", "v"), st(2, "d", "v-")}, nil, noChange, ""},
		{"replaced, and both are dead", []seat{a, b, st(2, "c", "vx"), st(2, "d", "vx")}, nil, removeMember, "c"},
		{"replaced, and all but two are dead", []seat{a, st(1, "b", "vx"), st(2, "c", "v"), st(2, "d", "vx")}, nil, removeMember, "d"},
		{"the leader was replaced by one that is dead", []seat{a, b, st(2, "c", "v"), st(0, "d", "vx")}, nil, removeMember, "d"},
		{"the leader was replaced", []seat{a, b, st(2, "c", "v"), st(0, "d", "v")}, nil, handLead, "a"},
		{"replacing one that is dead", []seat{a, b, st(2, "c", "vx"), st(2, "d", "lc")}, []wanted{{at(2, "d"), true}}, removeMember, "c"},
		{"not without being told", []seat{a, b, st(2, "c", "v"), st(2, "d", "lc")}, ask(at(2, "d")), noChange, ""},
		{"replacing the last but one", []seat{a, b, st(2, "c", "vx"), st(1, "d", "lc")}, []wanted{{at(1, "d"), true}}, promote, "d"},
		{"the leader does not remove itself", []seat{a, b, st(2, "c", "v"), st(0, "d", "lc")}, []wanted{{at(0, "d"), true}}, noChange, ""},
	} {
		v := &view{size: 3, self: self, index: 10, seats: c.seats, joiners: c.joiners}
		got := nextChange(v)
		who := ""
		for _, s := range append(c.seats, seat{}) {
			if got.kind != noChange && serverID(s.Member) == got.id {
				who = string(s.Inc[:1])
			}
		}
		if got.kind == addLearner {
			who = c.who
			if got.id != serverID(c.joiners[0].Member) || got.address != serverAddress(c.joiners[0].Member) {
				t.Errorf("%s: adds %s at %s", c.name, got.id, got.address)
			}
		}
		if got.kind != c.want || who != c.who {
			t.Errorf("%s: got %v %q, want %v %q", c.name, got.kind, who, c.want, c.who)
		}
	}
}

// TestUnfinishedChanges: a change is over when nobody is on his way in, and no slot has two voters.
func TestUnfinishedChanges(t *testing.T) {
	st := seatAt
	a, b, c := st(0, "a", "v"), st(1, "b", "v"), st(2, "c", "v")
	for _, x := range []struct {
		name  string
		seats []seat
		want  bool
	}{
		{"three voters", []seat{a, b, c}, false},
		{"two, and a slot that is free", []seat{a, b}, false},
		{"one of three is gone", []seat{a, b, st(2, "c", "vx")}, false},
		{"a learner", []seat{a, b, st(2, "d", "")}, true},
		{"a learner beside the voter of its slot", []seat{a, b, c, st(2, "d", "")}, true},
		{"two voters in a slot", []seat{a, b, c, st(2, "d", "v")}, true},
		{"two in that of the leader", []seat{a, b, c, st(0, "d", "v")}, true},
		{"two, one of whom is gone", []seat{a, b, st(2, "c", "vx"), st(2, "d", "v")}, true},
	} {
		v := &view{size: 3, self: serverID(a.Member), index: 10, seats: x.seats}
		if got := v.unfinished(); got != x.want {
			t.Errorf("%s: unfinished %v, want %v", x.name, got, x.want)
		}
	}
}
