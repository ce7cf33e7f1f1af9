package raftglue

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// view is what a leader knows of the members when it decides about the next change.
type view struct {
	size    int // members of the cluster, as it was formed
	self    raft.ServerID
	index   uint64 // a commit index that includes the latest change
	seats   []seat
	joiners []wanted // in slot order, one a slot
}

type seat struct {
	peers.Member
	voter    bool
	live     bool // answered when asked last
	gone     bool // silent for long, or started anew since
	applied  uint64
	caughtUp bool
	leftOver bool // nobody is about to give it the slot
}

type wanted struct {
	peers.Member
	replaces bool // the operator gives it the slot, even of one that lives
}

type changeKind uint8

const (
	noChange changeKind = iota
	addLearner
	removeMember
	promote
	handLead // a leader does not remove itself: its successor does
)

// String names the change in the log.
func (k changeKind) String() string {
	return [...]string{"none", "add learner", "remove", "promote to voter", "transfer leadership"}[k]
}

type change struct {
	kind    changeKind
	id      raft.ServerID
	address raft.ServerAddress
}

// agreed says whether every live voter has applied the latest change of members. The next change waits for that: a voter that
// does not know the latest one refuses its vote to members whom it does not know, and if the leader died then, the cluster
// might never have another.
func (v *view) agreed() bool {
	for _, s := range v.seats {
		if s.voter && !s.gone && (!s.live || s.applied < v.index) {
			return false
		}
	}
	return true
}

// unfinished says whether a change was begun that is to be followed by another.
func (v *view) unfinished() bool {
	for i, s := range v.seats {
		if !s.voter || v.successor(i) != nil {
			return true
		}
	}
	return false
}

func (v *view) liveVoters(without raft.ServerID) (live int) {
	for _, s := range v.seats {
		if s.voter && s.live && serverID(s.Member) != without {
			live++
		}
	}
	return live
}

// mayRemove says whether without that seat a majority of the members still lives.
func (v *view) mayRemove(id raft.ServerID) bool {
	return id != v.self && v.liveVoters(id) >= majority(v.size)
}

// successor is the latest voter after a seat in its slot, nil if there is none: seats stand in the order in which they
// were added.
func (v *view) successor(i int) (latest *seat) {
	for j := i + 1; j < len(v.seats); j++ {
		if s := &v.seats[j]; v.seats[i].voter && s.voter && s.Slot == v.seats[i].Slot {
			latest = s
		}
	}
	return latest
}

// nextChange decides which change of members is due. A newcomer is added as a learner. When it has caught up, the dead member
// whose slot it takes is removed, and it becomes a voter. Where that member is alive the newcomer becomes a voter first: with
// only two voters left meanwhile, the loss of one more would be that of the majority. One change is made at a time, and none
// while fewer voters live than a majority of the members.
func nextChange(v *view) change {
	if !v.agreed() || v.liveVoters("") < majority(v.size) {
		return change{}
	}
	for _, s := range v.seats { // learners that never came to be voters
		j, ok := v.joiner(s.Slot)
		if !s.voter && (s.gone || ok && j.Inc != s.Inc && !s.live || s.leftOver && v.taken(s)) {
			return change{kind: removeMember, id: serverID(s.Member)}
		}
	}
	for i, s := range v.seats {
		switch next := v.successor(i); {
		case next == nil:
		case next.gone && s.live && v.mayRemove(serverID(next.Member)): // it fell before it had replaced anybody
			return change{kind: removeMember, id: serverID(next.Member)}
		case serverID(s.Member) == v.self:
			return change{kind: handLead, id: serverID(s.Member)}
		case v.mayRemove(serverID(s.Member)):
			return change{kind: removeMember, id: serverID(s.Member)}
		}
	}
	for _, j := range v.joiners {
		if c := v.bringIn(j); c.kind != noChange {
			return c
		}
	}
	return change{}
}

// taken says whether a learner's slot belongs to a voter that lives at another address. Unless the operator gives the learner that
// slot it never has a vote, and as long as it is there no member is ready.
func (v *view) taken(learner seat) bool {
	return slices.ContainsFunc(v.seats, func(s seat) bool {
		return s.voter && s.live && s.Slot == learner.Slot && s.Client != learner.Client
	})
}

func (v *view) joiner(slot int) (wanted, bool) {
	for _, j := range v.joiners {
		if j.Slot == slot {
			return j, true
		}
	}
	return wanted{}, false
}

func (v *view) bringIn(j wanted) change {
	var own, old *seat
	for i := range v.seats {
		s := &v.seats[i]
		switch {
		case s.Inc == j.Inc:
			own = s
		case s.Slot == j.Slot && s.voter:
			old = s
		}
	}
	switch {
	case own == nil:
		// One learner a slot: the next waits until this one is gone.
		for _, s := range v.seats {
			if s.Slot == j.Slot && !s.voter {
				return change{}
			}
		}
		return change{kind: addLearner, id: serverID(j.Member), address: serverAddress(j.Member)}
	case own.voter || !own.live || !own.caughtUp:
		return change{}
	case old == nil, j.replaces && old.live && serverID(old.Member) != v.self && v.liveVoters(serverID(old.Member))+1 >= majority(v.size):
		return change{kind: promote, id: serverID(own.Member), address: serverAddress(own.Member)}
	case old.gone && v.mayRemove(serverID(old.Member)):
		return change{kind: removeMember, id: serverID(old.Member)}
	}
	return change{}
}

func majority(size int) int { return size/2 + 1 }
