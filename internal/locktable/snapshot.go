package locktable

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// Capture is the replicated part as it was when Capture was called, while the table goes on. It is gathered a part at a time:
// to copy 65,536 grants in one go would hold the table for many milliseconds. What a record is about to change in a part that
// was not gathered yet is copied before it does (Table.preserve).
type Capture struct {
	table   *Table
	head    writer          // what comes before the grants
	next    Token           // grants from here on came later
	clients clients         // as they were
	index   *index          // of the table; its own once the table has another
	at      int             // shards before it are gathered
	grants  []capturedGrant // in any order
	count   int             // of grants, once all are gathered
	full    [][]byte        // the bytes of the grants, in blocks
	block   writer          // the block that follows them
	changed map[Token]bool  // those that were copied before they changed, and are still there
	sales   *salesCapture   // nil before FormatReservations
}

// capturedGrant locates the bytes of a grant. It has no pointer, so the collector need not scan it.
type capturedGrant struct {
	token  Token
	block  uint32
	offset uint16 // below blockBytes
	size   uint16 // below windowBytes
}

// gatherMost is how many places of keys Gather looks at before it lets others have the table: up to 0.8 ms with the longest keys.
const gatherMost = 1024

// blockBytes is when a block is full, and the next begins. To let one piece of memory grow copies all that is in it: that held the
// table for 3 ms with 65,536 of the longest keys.
const blockBytes = 64 << 10

// blockSlack is the room that a block needs for another grant. A longer grant makes the block grow.
const blockSlack = 3 << 10

// Capture begins to take a snapshot. One can be taken at a time: an earlier one that is not gathered is given up, and must
// not be used any more.
func (t *Table) Capture() *Capture {
	t.requireState()
	version := max(t.rep.version, FormatBase) // of format 1 as long as all records were
	c := &Capture{
		table: t, next: t.rep.next, clients: t.clients, index: &t.index, count: t.rep.grants,
		head: writer{[]byte{version}, version}, block: writer{nil, version},
	}
	out := &c.head
	out.uint64(uint64(t.rep.next))
	out.uint64(uint64(t.rep.clock))
	out.b = append(out.b, t.rep.stint.Incarnation[:]...)
	out.uint64(t.rep.stint.Stint)
	started := byte(0)
	if t.rep.started {
		started = 1
	}
	out.b = append(out.b, started)
	out.uint64(uint64(t.rep.graceEnds))
	if version == FormatBase {
		out.b = append(out.b, noAddresses)
	}
	if version >= FormatReservations {
		c.sales = t.engine.captureSales()
	}
	t.capture = c
	return c
}

// Gather gathers a part, and says whether that was the last. It is called as the table's methods are.
// Its first call takes time in proportion to the grants, so prefer Stream for a table that serves.
func (c *Capture) Gather() (done bool) {
	if c.at == 0 {
		c.makeRoom(alreadyHeld)
	}
	if c.at < Shards {
		c.gatherGrants()
	} else if c.sales != nil {
		c.sales.gather()
	}
	if done = c.at == Shards && (c.sales == nil || c.sales.done); done {
		c.Release()
	}
	return done
}

// makeRoom sizes the list for all grants, so that no part has to copy it, and returns the result of
// hold. It allocates outside of hold, because that takes tens of milliseconds for a million.
func (c *Capture) makeRoom(hold func(func()) bool) bool {
	room := make([]capturedGrant, 0, c.count)
	return hold(func() { c.grants = append(room, c.grants...) })
}

// alreadyHeld is the hold of a caller that has the table.
func alreadyHeld(step func()) bool {
	step()
	return true
}

func (c *Capture) gatherGrants() {
	for n := 0; c.at < Shards && n < gatherMost; c.at++ {
		n += c.index.part(c.at, func(k *key) {
			if g := k.holder; g != nil && g.key == k && g.token < c.next && !c.changed[g.token] {
				c.add(g)
			}
		})
	}
}

func (c *Capture) add(g *grant) {
	out := &c.block
	if len(out.b) > blockBytes-blockSlack {
		c.full = append(c.full, out.b)
		out.b = make([]byte, 0, blockBytes)
	}
	from := len(out.b)
	out.uvarint(uint64(g.token))
	out.uvarint(uint64(g.at))
	if out.format > FormatBase {
		out.uvarint(g.micros)
	}
	out.ask(&Ask{Keys: g.keys(), Lease: g.lease, Owner: g.owner, Client: c.clients.names[g.client], Age: g.age, Flags: g.flags})
	c.grants = append(c.grants, capturedGrant{g.token, uint32(len(c.full)), uint16(from), uint16(len(out.b) - from)})
}

// Append appends the snapshot, once everything is gathered. It needs the table no more: any goroutine may call it.
func (c *Capture) Append(dst []byte) []byte {
	for b := range c.grantsSection {
		dst = append(dst, b...)
	}
	if c.sales != nil {
		dst = append(dst, c.sales.out.b...)
	}
	return dst
}

// grantsSection yields the header and the gathered grants, in the order of their tokens.
func (c *Capture) grantsSection(yield func([]byte) bool) {
	slices.SortFunc(c.grants, func(a, b capturedGrant) int { return cmp.Compare(a.token, b.token) })
	more := yield(binary.AppendUvarint(c.head.b, uint64(len(c.grants))))
	blocks := append(c.full, c.block.b)
	for i := 0; more && i < len(c.grants); i++ {
		g := c.grants[i]
		more = yield(blocks[g.block][g.offset:][:g.size])
	}
}

var errCaptureStopped = errors.New("locktable: the table stopped before the snapshot was complete")

// Stream gathers the snapshot, writes it to w and releases c; it replaces Gather and Append. Call it without holding the table:
// hold must run its argument with exclusive access to the table, or return false. Each such step is short, and w is written
// between them. Grants are buffered to be sorted; reservations are not buffered.
func (c *Capture) Stream(w io.Writer, hold func(func()) bool) error {
	defer hold(c.Release)
	if !c.makeRoom(hold) {
		return errCaptureStopped
	}
	for c.at < Shards {
		if !hold(c.gatherGrants) {
			return errCaptureStopped
		}
	}
	out := bufio.NewWriterSize(w, blockBytes)
	for b := range c.grantsSection {
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	for s := c.sales; s != nil && !s.done; s.out.b = s.out.b[:0] {
		if !hold(s.gather) {
			return errCaptureStopped
		}
		if _, err := out.Write(s.out.b); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Release stops the table from copying changes for c. It is called as the table's methods are, and may be repeated.
func (c *Capture) Release() {
	if c.table.capture == c {
		c.table.capture = nil
	}
}

// preserve is called before the replicated part of a grant changes or ends: a capture that has not come to it takes it as it is.
func (t *Table) preserve(g *grant) {
	c := t.capture
	if c == nil || g.token >= c.next || shardAt(g.key.hash) < c.at || c.changed[g.token] {
		return
	}
	c.add(g)
	if c.changed == nil {
		c.changed = make(map[Token]bool)
	}
	c.changed[g.token] = true
}

// leave gives a capture that is under way the keys that the table is about to forget. Nobody changes them any more.
func (c *Capture) leave() {
	if c != nil {
		own := *c.index
		c.index = &own
	}
}
