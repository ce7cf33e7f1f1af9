package session

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/codec"
)

// joining is a joiner of key a who does not tire, and his acquire.
func joining(log *history.Recorder) (*joiner, *history.Op) {
	j := &joiner{worker: worker{seat: &seat{crew: &Crew{stop: make(chan struct{})}}, rnd: rand.New(rand.NewPCG(1, 1))}}
	return j, &history.Op{Kind: history.Acquire, Key: "a", Owner: owners.Add(1), Wait: time.Minute, Lease: time.Minute, Call: log.Now()}
}

const joinBytes = 23 // of a one-byte key

func (s *script) sayPlaced(r codec.Reply) {
	s.t.Helper()
	r.Flags, r.Key = codec.Placed, []byte("a")
	b, _ := codec.V1Places.AppendReply(nil, &r)
	if _, err := s.conn.Write(b); err != nil {
		s.t.Fatal(err)
	}
}

// Who lost his session comes back as the same owner with his place, and the two sessions make one acquire.
func TestJoinComesBack(t *testing.T) {
	d := &Dialer{Log: history.NewRecorder(0)}
	j, whole := joining(d.Log)
	first := whole.Call - 3*time.Second // as if he had waited
	s, x := open(t, d)
	c, err := x.Join(whole, first)
	if err != nil {
		t.Fatal(err)
	}
	s.expect(joinBytes)
	s.sayPlaced(codec.Reply{Kind: codec.Queued, ID: whole.Owner, Place: 77})
	<-c.Queued
	s.conn.Close()
	if j.await(c, whole, first) {
		t.Fatalf("got %v, want him to come back", whole)
	}
	s, x = open(t, d)
	if c, err = x.Join(whole, first); err != nil {
		t.Fatal(err)
	}
	frame := s.expect(joinBytes)
	age, owner, place := binary.BigEndian.Uint16(frame[3:]), binary.BigEndian.Uint64(frame[5:]), binary.BigEndian.Uint64(frame[13:])
	if frame[0] != 'J' || age < 3 || owner != whole.Owner || place != 77 {
		t.Errorf("got join %q of owner %d, place %d, age %d s, want owner %d, place 77, 3 s", frame, owner, place, age, whole.Owner)
	}
	s.sayPlaced(codec.Reply{Kind: codec.Granted, ID: whole.Owner, Token: 5, Age: 3 * time.Second})
	if !j.await(c, whole, first) || whole.Outcome != history.Granted || whole.Token != 5 || whole.Call != first+3*time.Second {
		t.Errorf("got %v, want a grant of token 5 that was called at %v", whole, first+3*time.Second)
	}
	if len(whole.Stood) != 1 || whole.Stood[0].To >= whole.Return || whole.Stood[0].Place != 77 {
		t.Errorf("stood %+v, want one place that ended with the first session", whole.Stood)
	}
	if n := d.Log.Len(); n != 0 {
		t.Errorf("%d copies were recorded", n)
	}
}

// Who waits for long sends the join again, with his place and the age of then: his lease counts from that copy. A second grant of
// the same token is no stray.
func TestJoinSentAgain(t *testing.T) {
	d := &Dialer{Log: history.NewRecorder(0)}
	j, whole := joining(d.Log)
	s, x := open(t, d)
	c, err := x.Join(whole, whole.Call)
	if err != nil {
		t.Fatal(err)
	}
	s.expect(joinBytes)
	s.sayPlaced(codec.Reply{Kind: codec.Queued, ID: whole.Owner, Place: 77})
	<-c.Queued
	first := whole.Call - 3*time.Second // as if he had waited
	c.again(first)
	frame := s.expect(joinBytes)
	if age, place := binary.BigEndian.Uint16(frame[3:]), binary.BigEndian.Uint64(frame[13:]); age < 3 || place != 77 {
		t.Errorf("got %q with age %d s and place %d, want 3 s and 77", frame, age, place)
	}
	answer := codec.Reply{Kind: codec.Granted, ID: whole.Owner, Token: 5, Age: 3 * time.Second}
	s.sayPlaced(answer)
	s.sayPlaced(answer)
	if !j.await(c, whole, first) || whole.Outcome != history.Granted || whole.Call != first+3*time.Second {
		t.Errorf("got %v, want a grant that was called at %v", whole, first+3*time.Second)
	}
	s.conn.Close()
	gone(t, x)
	if h := d.Log.History(); len(h.Strays) > 0 {
		t.Errorf("strays %q", h.Strays)
	}
}

// A join that is called off ends as such; if it held by then, its second answer is no stray.
func TestJoinCalledOff(t *testing.T) {
	for _, kind := range []codec.Kind{codec.TimedOut, codec.Granted} {
		d := &Dialer{Log: history.NewRecorder(0)}
		j, whole := joining(d.Log)
		s, x := open(t, d)
		c, err := x.Join(whole, whole.Call)
		if err != nil {
			t.Fatal(err)
		}
		s.expect(joinBytes)
		close(j.crew.stop)
		done := make(chan bool, 1) // one result
		// Ends with the answer.
		go func() { done <- j.await(c, whole, whole.Call) }()
		if frame := s.expect(joinBytes); frame[1] != 0 || frame[2] != 0 {
			t.Errorf("got %q, want a join without wait and lease", frame)
		}
		answer := codec.Reply{Kind: kind, ID: whole.Owner, Token: 5}
		s.sayPlaced(answer)
		want := history.CalledOff
		if kind == codec.Granted {
			s.sayPlaced(answer)
			want = history.Granted
		}
		if !<-done || whole.Outcome != want {
			t.Errorf("got %v, want %v", whole, want)
		}
		s.conn.Close()
		gone(t, x)
		if h := d.Log.History(); len(h.Strays) > 0 {
			t.Errorf("strays %q", h.Strays)
		}
	}
}

func TestExtend(t *testing.T) {
	d := &Dialer{}
	s, x := open(t, d)
	for _, kind := range []codec.Kind{codec.Extended, codec.NotHeld} {
		c, err := x.Extend("a", 5, 2*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if frame := s.expect(releaseBytes + 1); frame[0] != 'X' || frame[9] != 2 {
			t.Errorf("got %q, want an extension by 2 s", frame)
		}
		s.sayPlaced(codec.Reply{Kind: kind, Token: 5})
		ended(t, c, map[codec.Kind]history.Outcome{codec.Extended: history.Extended, codec.NotHeld: history.NotHeld}[kind])
	}
}
