package dashboard

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// sale is a cluster of feeds in virtual time: one of them leads, or none.
type sale struct {
	feeds []*Feed

	mu      sync.Mutex
	leader  int // -1: none
	numbers Numbers
	changes []Mark // the revision is their number plus one
}

// seat is the Source of one member of a sale.
type seat struct {
	*sale
	at int
}

func (s seat) Look() Look {
	s.mu.Lock()
	defer s.mu.Unlock()
	look := Look{Leads: s.leader == s.at, Numbers: s.numbers}
	for i, name := range []string{"a:1", "b:1", "c:1"} {
		state := "follows"
		if i == s.leader {
			state = "leads"
		} else if !look.Leads && i != s.at {
			state = "unknown"
		} else if s.leader == 1 && i == 0 {
			state = "down" // the first leader is down for as long as the second leads
		}
		look.Members = append(look.Members, Member{name, state})
	}
	return look
}

func (s seat) Changes(after uint64) ([]Mark, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes[max(after, 1)-1:], uint64(len(s.changes) + 1)
}

func (s seat) Leader(_ context.Context, after int64) (News, error) {
	s.mu.Lock()
	leader := s.leader
	s.mu.Unlock()
	if leader < 0 {
		return News{}, errors.New("no leader")
	}
	news, _ := s.feeds[leader].After(after)
	return news, nil
}

// now has another leader (-1: none) with other numbers from now on.
func (s *sale) now(leader int, n Numbers) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader, s.numbers = leader, n
}

func rowsOf(f *Feed) []Row {
	news, _ := f.After(0)
	return news.Rows
}

// Every member has the same rows, also of the time before it led, and a row says that there was no leader.
func TestFeedGoesOnAfterLeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sale{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for i := range 3 {
			s.feeds = append(s.feeds, NewFeed("node", 0, seat{s, i}))
		}
		for _, f := range s.feeds {
			go f.Run(ctx) // ends with ctx
			time.Sleep(time.Millisecond)
		}
		leader, numbers := 0, Numbers{}
		seconds := func(n int) {
			for range n {
				numbers.Grants += 7
				s.now(leader, numbers)
				time.Sleep(time.Second)
			}
		}
		seconds(20)
		leader = -1
		seconds(5)
		leader, numbers = 1, Numbers{Grants: 3} // the next leader counts anew
		seconds(20)

		want := rowsOf(s.feeds[1])
		if len(want) < 40 {
			t.Fatalf("the new leader has %d rows, want 40 or more", len(want))
		}
		var leaderless int
		var marks []string
		for i, r := range want {
			if i > 0 && r.At <= want[i-1].At {
				t.Errorf("row %d is of %d, behind one of %d", i, r.At, want[i-1].At)
			}
			if r.Grants > 7 {
				t.Errorf("%d grants in a second, want 7: the numbers of two leaders were compared", r.Grants)
			}
			if r.Leaderless {
				leaderless++
			}
			for _, m := range r.Marks {
				marks = append(marks, m.Text)
			}
		}
		if leaderless < 2 || leaderless > 5 {
			t.Errorf("%d rows without a leader, want 2 to 5", leaderless)
		}
		if want := []string{"a:1 became leader", "b:1 became leader", "a:1 is down"}; !slices.Equal(marks, want) {
			t.Errorf("marks: got %q, want %q", marks, want)
		}
		if got := rowsOf(s.feeds[2]); got[len(got)-2].Grants != 7 || len(got) < len(want)-2 {
			t.Errorf("a follower has %d rows, the leader %d", len(got), len(want))
		}
		cancel()
		synctest.Wait()
	})
}

func TestNoEventIsLostOrRepeatedInATimeWithoutALeader(t *testing.T) {
	s := &sale{}
	for i := range 3 {
		s.feeds = append(s.feeds, NewFeed("node", 0, seat{s, i}))
	}
	var now int64
	lead := func(leader int, change string) {
		s.leader = leader
		s.changes = append(s.changes, Mark{Text: change})
		for range 2 * graceForLeader {
			now++
			for i := range s.feeds {
				s.feeds[(max(leader, 0)+i)%len(s.feeds)].second(t.Context(), now) // the leader is first
			}
		}
	}
	lead(0, "Resumed")
	lead(1, "Set")
	lead(-1, "Paused")
	lead(2, "Closed")

	var marks []string
	for _, row := range rowsOf(s.feeds[2]) {
		for _, m := range row.Marks {
			marks = append(marks, m.Text)
		}
	}
	want := []string{
		"a:1 became leader", "Resumed", "b:1 became leader", "a:1 is down", "Set", "c:1 became leader", "a:1 is back", "Paused", "Closed",
	}
	if !slices.Equal(marks, want) {
		t.Errorf("marks: got %q, want %q", marks, want)
	}
}

func TestFeedKeepsFifteenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sale{}
		f := NewFeed("node", 0, seat{s, 0})
		ctx, cancel := context.WithCancel(t.Context())
		go f.Run(ctx) // ends with ctx
		time.Sleep(time.Hour + time.Millisecond)
		rows := rowsOf(f)
		if len(rows) != 900 {
			t.Errorf("%d rows after an hour, want 900", len(rows))
		}
		for range 1000 {
			f.Mark(Mark{Text: "x"})
		}
		synctest.Wait()
		if len(f.marks) != marksInRow {
			t.Errorf("%d marks wait for the next row, want %d", len(f.marks), marksInRow)
		}
		cancel()
		synctest.Wait()
	})
}

// A quantile is within the bucket that it falls into.
func TestQuantile(t *testing.T) {
	var h locktable.Histogram
	for range 98 {
		h.Observe(100 * time.Millisecond)
	}
	h.Observe(3 * time.Second)
	h.Observe(3 * time.Second)
	for q, want := range map[float64]float64{0.5: 0.1, 0.99: 3} {
		if got := quantile(&h, q); math.Abs(math.Log2(got/want)) > 1 {
			t.Errorf("quantile %v: got %v s, want %v s within a factor of two", q, got, want)
		}
	}
	if got := quantile(&locktable.Histogram{}, 0.5); got != 0 {
		t.Errorf("of nothing: %v", got)
	}
}

// follower is a member whose leader answers with news, or has gone.
type follower struct{ news *News }

func (f *follower) Look() Look { return Look{} }

func (f *follower) Changes(uint64) ([]Mark, uint64) { return nil, 0 }

func (f *follower) Leader(context.Context, int64) (News, error) {
	if f.news == nil {
		return News{}, errors.New("no leader")
	}
	return *f.news, nil
}

// A follower whose clock is ahead does not date the time without a leader by it: what the next leader says would be of the past.
func TestLeaderlessRowsGoByTheLeadersClock(t *testing.T) {
	source := &follower{news: &News{Rows: []Row{{At: 100}}}}
	f := NewFeed("node", 0, source)
	f.second(t.Context(), 109)
	source.news = nil
	for second := range int64(3) {
		f.second(t.Context(), 110+second)
	}
	if rows := rowsOf(f); len(rows) != 3 || rows[2].At != 102 || !rows[2].Leaderless {
		t.Errorf("%+v, want two rows without a leader, of 101 and 102", rows)
	}
}
