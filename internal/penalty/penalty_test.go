package penalty

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestPenalties(t *testing.T) {
	a := netip.MustParseAddr("192.0.2.1")
	p := NewBook()
	now := time.Hour
	var got []time.Duration
	for range 17 {
		p.Failed(a, now)
		got = append(got, p.Hold(a, now))
		now += time.Second
	}
	half := 500 * time.Millisecond
	want := []time.Duration{9: 0, 10: half, 11: 2 * half, 12: 4 * half, 13: 8 * half, 14: 16 * half, 15: 16 * half, 16: 16 * half}
	if !slices.Equal(got, want) {
		t.Errorf("holds after 1..17 wrong answers: got %v, want %v", got, want)
	}
	if h := p.Hold(netip.MustParseAddr("192.0.2.2"), now); h != 0 {
		t.Errorf("another address is held back %v", h)
	}
	if h := p.Hold(netip.MustParseAddr("::ffff:192.0.2.1"), now); h != 8*time.Second {
		t.Errorf("the same address as IPv6: %v, want 8s", h)
	}
	now += 58 * time.Second
	if h := p.Hold(a, now); h != 8*time.Second {
		t.Errorf("within the minute: %v, want 8s", h)
	}
	now += time.Second
	if h := p.Hold(a, now); h != 0 {
		t.Errorf("after a minute without a wrong answer: %v, want 0", h)
	}
	p.Failed(a, now)
	if h := p.Hold(a, now); h != 0 {
		t.Errorf("the first after that: %v, want 0", h)
	}
}

// Ten wrong answers a minute cost nothing for ever; the eleventh within a minute does, wherever the minute lies.
func TestPenaltyWindowSlides(t *testing.T) {
	a := netip.MustParseAddr("2001:db8::1")
	p := NewBook()
	now := time.Duration(0)
	for i := range 100 {
		now += Window / free
		p.Failed(a, now)
		if h := p.Hold(a, now); h != 0 {
			t.Fatalf("wrong answer %d, one in 6 s: held back %v", i+1, h)
		}
	}
	p.Failed(netip.MustParseAddr("2001:db8::ffff:2"), now+time.Second) // the same /64
	if h := p.Hold(a, now+time.Second); h != First {
		t.Errorf("the eleventh within a minute: %v, want %v", h, First)
	}
	if h := p.Hold(netip.MustParseAddr("2001:db8:0:1::1"), now); h != 0 {
		t.Errorf("another /64 is held back %v", h)
	}
}

func TestPenaltiesAreBounded(t *testing.T) {
	p := NewBook()
	addr := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}) }
	for range 11 {
		p.Failed(addr(0), 0)
	}
	for i := range capacity {
		p.Failed(addr(i+1), time.Duration(i))
	}
	if len(p.byAddr) != capacity || p.recent.Len() != capacity {
		t.Errorf("%d and %d addresses, want %d", len(p.byAddr), p.recent.Len(), capacity)
	}
	if h := p.Hold(addr(0), 0); h != 0 {
		t.Error("the least recent is still known")
	}
}

func TestTellOnceAMinute(t *testing.T) {
	p, a := NewBook(), netip.MustParseAddr("10.0.0.1")
	if !p.Tell(a, 1) || p.Tell(a, Window) || !p.Tell(a, Window+1) {
		t.Error("an address is not told of once a minute")
	}
}

func TestAGuesserGetsTenTriesPerHold(t *testing.T) {
	const duration = 10 * time.Minute
	a, p, tries := netip.MustParseAddr("192.0.2.1"), NewBook(), 0
	for now := time.Duration(0); now < duration; now += time.Millisecond {
		if !p.Exhausted(a, now) {
			p.Failed(a, now)
			tries++
		}
	}
	if steady := free * int(duration/Longest); tries < steady || tries > steady+2*free {
		t.Errorf("%d tries in %v, want about %d", tries, duration, steady)
	}
	if p.Exhausted(netip.MustParseAddr("192.0.2.2"), duration) || p.Exhausted(a, duration+Longest) {
		t.Error("another address, or a pause, does not help")
	}
}

func TestAFewClientsThatWaitOutTheirHoldExhaustNothing(t *testing.T) {
	a, p := netip.MustParseAddr("192.0.2.1"), NewBook()
	for now := time.Duration(0); now < 10*time.Minute; now += max(p.Hold(a, now), time.Second) {
		for range 3 {
			p.Failed(a, now)
		}
		if now > Window && p.Exhausted(a, now) {
			t.Fatalf("exhausted after %v", now)
		}
	}
}
