package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// SemaphoreChange is an operation on a semaphore, with the controls in effect after it (for a deletion, before it).
type SemaphoreChange struct {
	Name     string    `json:"name"`
	Change   string    `json:"change"` // set, pause, resume, close, delete, purge, or open when the opening time arrives
	State    string    `json:"state"`
	Capacity int       `json:"capacity"`
	Rate     string    `json:"rate,omitempty"`
	OpenAt   time.Time `json:"open_at,omitzero"`
	Shuffle  bool      `json:"shuffle,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	Message  string    `json:"message,omitempty"`

	PurgedWaiters int `json:"purged_waiters,omitempty"` // with unclaimed offers
	PurgedHolders int `json:"purged_holders,omitempty"`
}

var _ locktable.SemaphoreWitness = (*Log)(nil)

// SemaphoreChanged implements locktable.SemaphoreWitness.
func (l *Log) SemaphoreChanged(e *locktable.SemaphoreEvent) {
	v := &e.Semaphore
	change, err := json.Marshal(SemaphoreChange{
		Name: v.Name, Change: e.Op.String(), State: v.State.String(), Capacity: v.Capacity, Rate: v.Rate.String(),
		OpenAt: v.OpenAt.UTC(), Shuffle: v.Shuffle, Reason: v.Reason, Message: v.Message,
		PurgedWaiters: e.PurgedWaiters, PurgedHolders: e.PurgedHolders,
	})
	if err != nil { // an opening after the year 9999, which the admin API rejects
		change = []byte("null")
	}
	defer l.mu.Unlock() // locked by add
	fits := l.add(uint64(e.Next), uint64(e.Next), headBytes+len(change)+len(e.Note))
	if fits {
		b := appendNumbers(append(l.waiting, aSemaphore), e.Seq, uint64(e.Next), e.Micros)
		l.waiting = appendText(appendText(b, change), e.Note)
	}
}

// writeSemaphore formats a buffered change, unless it is a replay of one that was written before a restart.
func (l *Log) writeSemaphore(in *reader) {
	seq, next, micros := in.number(), in.number(), in.number()
	change, note := in.text(), in.text()
	l.open()
	if next < l.seen.position || seq <= l.seen.seq {
		return
	}
	l.seen.position, l.seen.seq = next, seq
	l.out.begin(Semaphore, micros)
	l.out.number("next", next)
	l.out.text("note", note)
	l.out.number("seq", seq)
	l.out.b = append(append(l.out.b, `,"semaphore":`...), change...)
	l.out.end()
}

// names returns what filters match: the event's keys, or its semaphore's name.
func (e *Event) names() []string {
	if e.Semaphore != nil {
		return []string{e.Semaphore.Name}
	}
	if e.SemaphoreName != "" {
		return []string{e.SemaphoreName}
	}
	return e.Keys
}

// orderChanges sorts the semaphore changes among the events of one position, which may come from several incomplete files.
func orderChanges(events []Event) {
	var changes []Event
	for i := range events {
		if events[i].Event == Semaphore {
			changes = append(changes, events[i])
		}
	}
	slices.SortFunc(changes, func(a, b Event) int { return cmp.Compare(a.Seq, b.Seq) })
	for i := range events {
		if events[i].Event == Semaphore {
			events[i] = changes[0]
			changes = changes[1:]
		}
	}
}

func (c *checker) checkChange(e *Event) {
	switch {
	case e.Seq <= c.seq:
		c.fault("semaphore change %d follows change %d", e.Seq, c.seq)
	case c.seq > 0 && e.Seq > c.seq+1:
		c.Unproven = append(c.Unproven, fmt.Sprintf("no file has semaphore changes %d to %d", c.seq+1, e.Seq-1))
	}
	c.seq = e.Seq
}

func (s subject) String() string {
	if s.seq != 0 {
		return fmt.Sprint("semaphore change ", s.seq)
	}
	return fmt.Sprint("token ", s.token)
}
