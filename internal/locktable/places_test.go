package locktable

import (
	"slices"
	"testing"
	"time"
)

// lastSaid keeps the last reply.
type lastSaid struct{ last Reply }

func (s *lastSaid) Reply(r *Reply) { s.last = *r }

// A wall clock that is set back takes nobody's place away: those before it were given by this table.
func TestPlacesOutliveAClockThatIsSetBack(t *testing.T) {
	var said lastSaid
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, &said)
	table.SetWallClock(0, 10*time.Hour)
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	join := func(session Session, owner, place uint64) uint64 {
		table.Acquire(0, &Acquire{
			Session: session<<32 | 1, ID: owner, Keys: KeySet("\x01k"), Flags: Idempotent | Placed, Wait: time.Hour, Lease: time.Hour, Place: place,
		})
		for r := table.Propose(0); r != nil; r = table.Propose(0) {
			table.Commit(0, r)
		}
		return said.last.Place
	}
	join(1, 1, 0)
	first, second := join(2, 2, 0), join(3, 3, 0)
	table.SetWallClock(0, 9*time.Hour)
	table.Leave(0, 2<<32|1, false)
	if again := join(4, 2, first); again != first || said.last.Ahead != 0 {
		t.Errorf("place %d became %d with %d ahead, want it first again", first, again, said.last.Ahead)
	}
	if last := join(5, 5, 0); last <= second {
		t.Errorf("who came last got place %d, before %d", last, second)
	}
}

// The next leader's clock may be behind. Who joins it first stands behind those who joined the one before and are not back yet.
func TestNobodyOvertakesByASlowerClock(t *testing.T) {
	var said lastSaid
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, &said)
	table.SetWallClock(0, time.Hour)
	theirs := uint64((time.Hour + 5*time.Second) / time.Microsecond)
	table.Commit(0, &Record{By: Proposer{Stint: 1}, Micros: theirs - 1000, Entries: []Entry{{Kind: Start}}})
	table.Commit(0, &Record{By: Proposer{Stint: 1}, Seq: 1, Micros: theirs})
	table.Commit(0, &Record{By: Proposer{Stint: 1}, Seq: 2, Micros: theirs + uint64(time.Hour/time.Microsecond)}) // no clock to go by
	table.Commit(0, table.Begin(0, Proposer{Stint: 2}, StartTerms{}))
	for owner := range uint64(2) { // the first gets the key
		table.Acquire(0, &Acquire{
			Session: Session(owner)<<32 | 1, ID: owner + 1, Keys: KeySet("\x01k"), Flags: Idempotent | Placed, Wait: time.Hour, Lease: time.Hour,
		})
	}
	if comes := said.last.Place; comes < theirs || comes > theirs+10 {
		t.Errorf("who has joined the next leader got place %d, want one from %d on", comes, theirs)
	}
}

// allSaid keeps the kinds of all replies, and the last place.
type allSaid struct {
	kinds []Kind
	place uint64
}

func (s *allSaid) Reply(r *Reply) {
	s.kinds = append(s.kinds, r.Kind)
	s.place = max(s.place, r.Place)
}

// A join whose grant is in flight when its leader falls is told its place before what ends its session.
func TestLostJoinIsToldItsPlaceFirst(t *testing.T) {
	var said allSaid
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, &said)
	table.SetWallClock(0, time.Hour)
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	table.Acquire(0, &Acquire{Session: 1<<32 | 1, ID: 7, Keys: KeySet("\x01k"), Flags: Idempotent | Placed, Wait: time.Hour, Lease: time.Hour})
	if table.Propose(0) == nil || len(said.kinds) > 0 {
		t.Fatalf("got %v before the grant was made, want nothing, and a record", said.kinds)
	}
	table.Lose(0)
	if want := []Kind{Queued, LostProposed}; !slices.Equal(said.kinds, want) || said.place == 0 {
		t.Errorf("got %v and place %d, want %v and a place", said.kinds, said.place, want)
	}
}
