package rehearse

import (
	"math/rand/v2"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
)

// state is where a buyer is.
type state uint8

const (
	away     state = iota // not there yet, or in the line of his event server
	queueing              // an acquire is under way
	holding
	leaving // a release is under way
	gone    // was served, or has died
)

// buyers are the crowd of an on-sale, behind event servers that have a connection each. For each buyer the key of his section is
// acquired, held for a time in which a seat is taken out of stock, and released.
type buyers struct {
	*load.Crowd
	servers []eventServer
	o       *DrillOptions
	rnd     *rand.Rand
	stock   []section
	arrives []time.Duration
	each    []buyer
	here    int // who have arrived
	done    int // who are gone
	work    int // who hold a key
	served  int // who got a seat, or found none
	died    int
	counts  counts
	waits   *hdrhistogram.Histogram // from arrival to grant
	recent  *hdrhistogram.Histogram // of the present sample
	samples []Sample
	waiting int           // who have come and have yet to get a key
	since   time.Duration // from when on there was always such a one
	granted time.Duration // the last grant
	silence time.Duration // the longest time without one while somebody waited
	stuck   int           // samples in a row in which somebody waited and nobody got on

	resumable bool          // the server confirms that it has queued a buyer
	entered   int           // who have been in the server
	lastEntry time.Duration // when the last of them got there
}

type buyer struct {
	section int32
	seen    int32 // seats left, as he has read under the lock
	state   state
	again   bool // his write was refused: he has no answer yet
	outside bool // had to wait in its event server, because the service was full
	entered bool // has been in the server
}

// counts are what has happened so far.
type counts struct {
	Grants   int `json:"grants"`
	Busy     int `json:"busy"`           // B: came again
	TimedOut int `json:"timed_out"`      // T: came again
	Lost     int `json:"lost"`           // requests whose connection ended: came again
	Outside  int `json:"waited_outside"` // buyers that the service could not queue on arrival
	Late     int `json:"late"`           // writes under a token that was over: refused by the fence, came again
}

func newBuyers(o *DrillOptions, c *load.Crowd, rnd *rand.Rand) *buyers {
	b := &buyers{Crowd: c, o: o, rnd: rnd, stock: newStock(o.Sections, o.Seats), arrives: o.arrivals(rnd), each: make([]buyer, o.Buyers), servers: make([]eventServer, o.Conns),
		waits: load.NewHistogram(), recent: load.NewHistogram()}
	for i := range b.each {
		b.each[i].section = int32(rnd.IntN(o.Sections))
	}
	for k := range b.servers {
		b.servers[k].room = MaxBuyers
	}
	c.OnQueued(func(i int) { b.enter(i, b.Now()) })
	b.Later(0, o.Buyers) // the clock of arrivals is an actor of its own
	return b
}

// Due lets in who has arrived, ends holds, and ends the pauses of event servers.
func (b *buyers) Due(i int) {
	switch {
	case i > len(b.each):
		k := i - len(b.each) - 1
		b.servers[k].pauses = false
		b.send(k)
		return
	case i == len(b.each):
		k := b.here % len(b.servers)
		b.servers[k].line = append(b.servers[k].line, int32(b.here))
		b.comes(b.arrives[b.here])
		if b.send(k); b.each[b.here].state == away && b.counts.Busy > 0 {
			b.waitsOutside(b.here)
		}
		if b.here++; b.here < len(b.each) {
			b.Later(b.arrives[b.here], i)
		}
		return
	}
	if y := &b.each[i]; y.state == holding {
		if y.again = !b.stock[y.section].sell(b.Token(i), int(y.seen)); y.again {
			b.counts.Late++
		} else {
			b.served++
		}
		y.state = leaving
		b.work--
	}
	if !b.Release(i) {
		b.At(b.Now()+pauseAfter(b.rnd, 0), i)
	}
}

// Answered goes on with a buyer.
func (b *buyers) Answered(i int, a load.Answer) {
	y, k := &b.each[i], i%len(b.servers)
	s := &b.servers[k]
	if y.state == leaving {
		switch {
		case a == load.Lost: // a release may be sent again, on any connection
			b.At(b.Now()+pauseAfter(b.rnd, 0), i)
		case y.again:
			y.state = away
			s.again = append(s.again, int32(i))
			b.comes(b.Now())
			b.send(k)
		default:
			b.end(y)
		}
		return
	}
	s.under--
	if a == load.Granted || a == load.TimedOut {
		at := b.Now()
		if !b.resumable {
			at = b.Sent(i)
		}
		b.enter(i, at)
	}
	if a == load.Granted {
		s.tries, s.room = 0, s.room+1
		b.hold(i)
		b.send(k)
		return
	}
	y.state = away
	s.again = append(s.again, int32(i))
	switch a {
	case load.Busy:
		b.counts.Busy++
		b.waitsOutside(i)
		if !s.pauses {
			s.room = max(1, s.under/2)
		}
		b.pause(k)
	case load.TimedOut:
		b.counts.TimedOut++
		b.send(k)
	default:
		b.counts.Lost++
		b.pause(k)
	}
}

// enter notes that the server took a buyer at an instant. Only the first time counts.
func (b *buyers) enter(i int, at time.Duration) {
	if !b.each[i].entered {
		b.each[i].entered = true
		b.entered++
		b.lastEntry = max(b.lastEntry, at)
	}
}

func (b *buyers) waitsOutside(i int) {
	if !b.each[i].outside {
		b.each[i].outside = true
		b.counts.Outside++
	}
}

// eventServer is what a team runs in front of a sale: it has buyers of its own, and asks for as many at a time as the service takes. Who
// is told B comes again, with a new owner, when his event server has made a pause.
type eventServer struct {
	line, again []int32 // buyers who have yet to be asked for; again: who come before them
	room        int     // how many may be under way: all at first, half after a B, one more after each grant
	under       int
	tries       int // pauses in a row
	pauses      bool
}

// send asks for buyers as far as there is room.
func (b *buyers) send(k int) {
	s := &b.servers[k]
	for !s.pauses && s.under < max(s.room, 1) && len(s.again)+len(s.line) > 0 {
		from := &s.again
		if len(s.again) == 0 {
			from = &s.line
		}
		i := int((*from)[0])
		if !b.Acquire(i, int(b.each[i].section), uint8(min(b.o.Wait, longestPlainWait)/time.Second), uint8(b.o.Lease/time.Second)) {
			b.pause(k)
			return
		}
		if len(*from) == 1 {
			*from = (*from)[:0] // the next buyer needs no allocation
		} else {
			*from = (*from)[1:]
		}
		b.each[i].state = queueing
		s.under++
	}
}

// pause has an event server ask for nobody for a while. Several answers of one moment are one reason.
func (b *buyers) pause(k int) {
	s := &b.servers[k]
	if s.pauses {
		return
	}
	s.pauses = true
	b.Later(b.Now()+pauseAfter(b.rnd, s.tries), len(b.each)+1+k)
	s.tries++
}

// pauseAfter is how long, with jitter: longer from time to time.
func pauseAfter(rnd *rand.Rand, tries int) time.Duration {
	const first, last = 50 * time.Millisecond, 2 * time.Second
	pause := min(last, first<<min(tries, 10))
	return pause/2 + time.Duration(rnd.Int64N(int64(pause)))
}

// hold begins one.
func (b *buyers) hold(i int) {
	y := &b.each[i]
	b.counts.Grants++
	b.silence = b.silent()
	b.granted = b.Now()
	b.waiting--
	waited := b.Now() - b.arrives[i]
	load.Note(b.waits, waited)
	load.Note(b.recent, waited)
	if b.o.Die > 0 && b.rnd.Float64() < b.o.Die {
		b.died++
		b.end(y)
		return
	}
	b.work++
	y.state, y.seen = holding, int32(b.stock[y.section].read(b.Token(i)))
	if b.o.Hold == 0 {
		b.Due(i)
		return
	}
	b.At(b.Now()+time.Duration(b.rnd.ExpFloat64()*float64(b.o.Hold)), i)
}

// comes counts one who wants a key from an instant on.
func (b *buyers) comes(at time.Duration) {
	if b.waiting++; b.waiting == 1 {
		b.since = at
	}
}

// silent is the longest time without a grant while somebody waited, until now.
func (b *buyers) silent() time.Duration {
	if b.waiting == 0 {
		return b.silence
	}
	return max(b.silence, b.Now()-max(b.granted, b.since))
}

func (b *buyers) end(y *buyer) {
	y.state = gone
	b.done++
}

// section is the stock of one key, as a database would keep it: a row with a number of seats and the highest token that has written
// it, or read it to write. Nothing but the lock and its tokens keeps two buyers from writing what both have read.
type section struct {
	seats, left int
	token       uint64
	sold        int // receipts
	turnedAway  int // who found nothing left
}

func newStock(sections, seats int) []section {
	s := make([]section, sections)
	for i := range s {
		s[i].seats = seats/sections + min(1, max(0, seats%sections-i))
		s[i].left = s[i].seats
	}
	return s
}

// read returns the seats that are left to who will write. Holders before him can write no more, as after the Check of package fence.
func (s *section) read(token uint64) int {
	s.token = max(s.token, token)
	return s.left
}

// sell writes the row under a token, from what was read under the same lock. It is refused if a later holder has read it.
func (s *section) sell(token uint64, seen int) bool {
	if token < s.token {
		return false
	}
	s.token = token
	if seen == 0 {
		s.turnedAway++
		return true
	}
	s.left = seen - 1
	s.sold++
	return true
}

// exact says whether as many seats were sold as are missing.
func (s *section) exact() bool { return s.sold+s.left == s.seats && s.left >= 0 }
