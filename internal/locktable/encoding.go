package locktable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// noAddresses stands where format 1 had a text with the leader's client addresses, which nobody reads.
const noAddresses = 0

var (
	// ErrRecord is a record that cannot be read: cut short, or with something in it that no table proposes.
	ErrRecord = errors.New("locktable: unreadable record")
	// ErrNewerRecord is an ErrRecord that a newer version has written: a node that went on without it would have another
	// state than the others.
	ErrNewerRecord = fmt.Errorf("%w: a newer version has written it", ErrRecord)
)

// writer appends the parts of a record or a snapshot.
type writer struct {
	b      []byte
	format uint8
}

// AppendRecord appends the bytes of r in the latest format. Do not pass it a record that was read in an earlier one, because its
// entries would be applied by other rules.
func AppendRecord(dst []byte, r *Record) []byte {
	out := writer{append(dst, LatestFormat()), LatestFormat()}
	out.b = append(out.b, r.By.Incarnation[:]...)
	out.uint64(r.By.Stint)
	out.uvarint(r.Seq)
	out.uvarint(uint64(r.Advance))
	out.uvarint(r.Micros)
	out.uvarint(uint64(len(r.Entries)))
	asks := r.Asks
	for i := range r.Entries {
		e := &r.Entries[i]
		out.b = append(out.b, byte(e.Kind))
		switch e.Kind {
		case Step:
			out.step(e, asks[:e.Asks])
			asks = asks[e.Asks:]
		case Reaffirm:
			out.uint64(e.Rest.Owner)
			out.b = append(out.b, byte(e.Rest.Flags))
			out.text(e.Rest.Client)
			out.keys(e.Keys)
		case Extension:
			out.uvarint(uint64(e.End))
			out.uvarint(uint64(e.Rest.Lease))
			out.keys(e.Keys)
		case Barrier:
		case Start:
			out.uvarint(uint64(r.Start.FirstToken))
			out.uvarint(uint64(r.Start.Grace))
		default:
			out.sale(e.Kind, e.Rest.sale)
		}
	}
	return out.b
}

func (out *writer) uint64(v uint64)  { out.b = binary.BigEndian.AppendUint64(out.b, v) }
func (out *writer) uvarint(v uint64) { out.b = binary.AppendUvarint(out.b, v) }

func (out *writer) text(s string) {
	out.uvarint(uint64(len(s)))
	out.b = append(out.b, s...)
}

func (out *writer) keys(s KeySet) {
	out.uvarint(uint64(len(s)))
	out.b = append(out.b, s...)
}

func (out *writer) step(e *Entry, asks []Ask) {
	out.b = append(out.b, byte(e.Why))
	out.uvarint(uint64(e.End))
	if e.End != 0 {
		out.keys(e.Keys)
	}
	if e.Why == ByOperator {
		out.text(e.Rest.Note)
	}
	out.uvarint(uint64(e.Asks))
	for i := range asks {
		out.ask(&asks[i])
		out.uvarint(uint64(max(asks[i].Waited, 0) / time.Millisecond))
	}
}

// ask appends what a record and a snapshot say of a grant alike.
func (out *writer) ask(a *Ask) {
	out.b = append(out.b, byte(a.Flags))
	out.uvarint(uint64(a.Lease))
	if a.Flags&Idempotent != 0 {
		out.uint64(a.Owner)
	}
	if a.Flags&Placed != 0 {
		out.uvarint(uint64(a.Age))
	}
	if out.format > FormatBase {
		out.text(a.Client)
	}
	out.keys(a.Keys)
}

// DecodeRecord reads what AppendRecord wrote, of this version or an earlier one. r borrows b; its slices are used again.
func DecodeRecord(b []byte, r *Record) error {
	if r.names == nil {
		r.names = make(map[string]string)
	}
	in := reader{b: b, names: r.names}
	r.Entries, r.Asks, r.Start, r.Micros = r.Entries[:0], r.Asks[:0], StartTerms{}, 0
	if err := in.version(); err != nil {
		return err
	}
	r.Version = b[0]
	copy(r.By.Incarnation[:], in.take(16))
	r.By.Stint = in.uint64()
	r.Seq = in.uvarint()
	r.Advance = in.duration()
	if in.format > FormatBase {
		r.Micros = in.uvarint()
	}
	for n := in.uvarint(); n > 0 && !in.bad; n-- {
		e := Entry{Kind: EntryKind(in.byte())}
		switch {
		case e.Kind == Step:
			r.Asks = in.step(&e, r.Asks)
		case e.Kind == Reaffirm:
			in.reaffirm(&e)
		case e.Kind == Barrier:
		case e.Kind == Start:
			r.Start.FirstToken = Token(in.uvarint())
			r.Start.Grace = in.duration()
			if in.format == FormatBase {
				in.text() // addresses
			}
		case e.Kind == Extension && in.format > FormatBase:
			e.End = Token(in.uvarint())
			e.Rest = &Rest{Lease: in.duration()}
			e.Keys = in.keys()
			in.bad = in.bad || e.Rest.Lease <= 0
		case e.Kind.isSaleOf(in.format):
			e.Rest = &Rest{sale: in.sale(e.Kind)}
		default:
			in.bad = true
		}
		r.Entries = append(r.Entries, e)
	}
	if in.bad || len(in.b) > 0 {
		return ErrRecord
	}
	return nil
}

// reader takes a record or a snapshot apart; bad once something was missing or wrong, and from then on all is zero.
type reader struct {
	b      []byte
	bad    bool
	format uint8
	names  map[string]string // of clients that were read before
}

// version reads the format.
func (in *reader) version() error {
	switch v := in.byte(); {
	case v > LatestFormat():
		return ErrNewerRecord
	case v < FormatBase:
		return ErrRecord
	default:
		in.format = v
		return nil
	}
}

func (in *reader) take(n int) []byte {
	if in.bad || n < 0 || n > len(in.b) {
		in.bad = true
		return nil
	}
	b := in.b[:n]
	in.b = in.b[n:]
	return b
}

func (in *reader) byte() byte {
	if b := in.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (in *reader) uint64() uint64 {
	if b := in.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (in *reader) uvarint() uint64 {
	v, n := binary.Uvarint(in.b)
	if in.bad || n <= 0 {
		in.bad = true
		return 0
	}
	in.b = in.b[n:]
	return v
}

func (in *reader) duration() time.Duration {
	d := time.Duration(in.uvarint())
	if d < 0 {
		in.bad = true
	}
	return d
}

func (in *reader) text() []byte { return in.take(int(in.uvarint())) }

// client reads a client's name.
func (in *reader) client() string {
	b := in.text()
	switch {
	case len(b) == 0:
		return ""
	case len(b) == 1 && b[0] == '-':
		return "-"
	case len(b) > maxClientBytes:
		in.bad = true
		return ""
	}
	name, ok := in.names[string(b)]
	if !ok {
		name = string(b)
		in.names[name] = name
	}
	return name
}

func (in *reader) keys() KeySet {
	s := KeySet(in.text())
	if !s.valid() {
		in.bad = true
	}
	return s
}

func (in *reader) step(e *Entry, asks []Ask) []Ask {
	e.Why = EndReason(in.byte())
	if e.Why > ByOperator || e.Why == ByOperator && in.format == FormatBase {
		in.bad = true
	}
	if e.End = Token(in.uvarint()); e.End != 0 {
		e.Keys = in.keys()
	}
	if e.Why == ByOperator {
		e.Rest = &Rest{Note: string(in.text())}
	}
	for n := in.uvarint(); n > 0 && !in.bad; n-- {
		ask := in.ask()
		if in.format > FormatBase {
			waited := in.uvarint()
			ask.Waited = time.Duration(waited) * time.Millisecond
			in.bad = in.bad || waited > uint64(Forever/time.Millisecond)
		}
		asks = append(asks, ask)
		e.Asks++
	}
	return asks
}

func (in *reader) reaffirm(e *Entry) {
	e.Rest = &Rest{Owner: in.uint64(), Flags: Idempotent}
	if in.format > FormatBase {
		e.Rest.Flags = Flags(in.byte())
		e.Rest.Client = in.client()
	}
	e.Keys = in.keys()
	if e.Rest.Flags&^Placed != Idempotent {
		in.bad = true
	}
}

func (in *reader) ask() Ask {
	a := Ask{Flags: Flags(in.byte())}
	a.Lease = in.duration()
	if a.Flags&Idempotent != 0 {
		a.Owner = in.uint64()
	}
	if a.Flags&Placed != 0 {
		a.Age = uint16(min(in.uvarint(), 1<<16-1))
	}
	if in.format > FormatBase {
		a.Client = in.client()
	}
	a.Keys = in.keys()
	if a.Lease <= 0 || a.Flags&^(Idempotent|ByKey|Placed) != 0 || in.format == FormatBase && a.Flags&Placed != 0 {
		in.bad = true
	}
	return a
}
