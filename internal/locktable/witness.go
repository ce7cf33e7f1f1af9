package locktable

import "time"

// Witness is told what committed records have done to tokens, in the order of the log: on every node that has applied the same
// records it is told the same. What it is given is borrowed while it runs, and it must not call the table.
type Witness interface {
	Granted(g *GrantEvent)
	Ended(e *EndEvent)
	// Restored says that a snapshot has taken the place of records that this node has not applied: what became of tokens
	// below next is not told.
	Restored(next Token)
}

// GrantEvent is a token that has been issued.
type GrantEvent struct {
	Token  Token
	Keys   KeySet
	Client string
	Waited time.Duration // in whole milliseconds
	Micros uint64        // when it was proposed, in microseconds since 1970 by the leader's clock; 0: not known
	Serial uint64        // of the reservation that it was issued to; 0 for a connected client

	// From FormatBuyers on:
	ID       string // of that reservation
	Replaces Token  // in a cart change: the token whose EndEvent came just before
	Absence  Absence
}

// Absence says whether a waiter was away before its grant. A member knows only of the absences since the last snapshot that it has
// restored, so unlike the rest of an event, this may differ between members.
type Absence struct {
	WasAway bool
	Total   time.Duration // part of GrantEvent.Waited, in whole milliseconds; 0: not known
}

// EndEvent is a token that holds no more.
type EndEvent struct {
	Token  Token
	Next   Token // the next to be issued: this end lies between it and the one before
	Keys   KeySet
	Client string
	Why    EndReason
	Note   string        // ByOperator
	Held   time.Duration // by the clocks of the leaders; 0: not known
	Micros uint64

	// Of the reservation that owned it, from FormatBuyers on:
	Serial uint64
	ID     string
	Ended  Ending // 0 if the reservation goes on: ByExpiry is then a missed offer, and ByRelease a cart change
}

// eventOwner is what events say about the reservation that owns a token. It is zero for a connected client.
type eventOwner struct {
	serial   uint64
	id       string
	replaces Token
	ended    Ending
	absence  Absence
}

// SetWitness has w told of everything that is committed from now on; nil: nobody.
func (t *Table) SetWitness(w Witness) { t.witness = w }

func (t *Table) tellGrant(token Token, a *Ask, micros uint64, by eventOwner) {
	t.told.grant = GrantEvent{token, a.Keys, a.Client, a.Waited.Truncate(time.Millisecond), micros, by.serial, by.id, by.replaces, by.absence}
	t.witness.Granted(&t.told.grant)
}

// tellEnd tells of the grant that was dropped last.
func (t *Table) tellEnd(e *Entry, micros uint64, by eventOwner) {
	g := t.dropped[len(t.dropped)-1]
	end := &t.told.end
	*end = EndEvent{Token: g.token, Next: t.rep.next, Keys: g.keys(), Client: t.clients.names[g.client], Why: e.Why, Micros: micros}
	end.Serial, end.ID, end.Ended = by.serial, by.id, by.ended
	if e.Rest != nil {
		end.Note = e.Rest.Note
	}
	if g.micros > 0 && micros > g.micros {
		end.Held = time.Duration(micros-g.micros) * time.Microsecond
	}
	t.witness.Ended(end)
}

// KeyState is what a key is to those who want it.
type KeyState uint8

const (
	Free      KeyState = iota
	Held               // and nobody waits
	WaitedFor          // held or about to be, with others behind
)

// SetChanged has changed called, with the key and what it is now, whenever that may be another than before; nil: nobody. key is
// borrowed while it runs, and it must not call the table.
func (t *Table) SetChanged(changed func(key []byte, now KeyState)) { t.changed = changed }

// State is what there is to see of a key, in a word.
func (v *KeyView) State() KeyState {
	switch {
	case v.Waiters > 0:
		return WaitedFor
	case v.Token != 0:
		return Held
	}
	return Free
}

func (t *Table) tellChange(k *key) {
	now := Free
	if k.waitlist.head != nil {
		now = WaitedFor
	} else if k.holder != nil {
		now = Held
	}
	t.changed(k.name[1:], now)
}

// tellChanges tells what a grant, or the end of one, has changed. A key that is waited for is so before and after, however often it
// is handed over.
func (t *Table) tellChanges(g *grant) {
	if g.single() {
		if g.key.waitlist.head == nil {
			t.tellChange(g.key)
		}
		return
	}
	for rest := g.keys(); len(rest) > 0; {
		var name []byte
		name, rest = rest.first()
		if k := t.index.find(name, t.index.hash(name)); k != nil && k.waitlist.head == nil {
			t.tellChange(k)
		}
	}
}
