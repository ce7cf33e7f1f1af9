package server

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
)

// grantLog is a table's sink that remembers the last token granted.
type grantLog struct{ token locktable.Token }

func (g *grantLog) Reply(r *locktable.Reply) {
	if r.Kind == locktable.Granted {
		g.token = r.Token
	}
}

// tokenNode is a node with PERSIST=tokens and no listeners, for virtual time.
type tokenNode struct {
	*Server
	grantLog
	t *testing.T
}

func startTokenNode(t *testing.T, dir string) *tokenNode {
	cfg, _, err := settings.Load(nil, []string{"DATA_DIR=" + dir, "FIRST_TOKEN=1"})
	if err != nil {
		t.Fatal(err)
	}
	n := &tokenNode{t: t, Server: &Server{settings: cfg, log: slog.New(slog.DiscardHandler), host: newHost(1)}}
	n.failing = make(chan error, 1) // as in a real server, only the first failure counts
	n.decider = newDecider(n.host, n.limits(), 1)
	n.decider.table = locktable.New(n.limits(), 1, &n.grantLog)
	if err := n.beginAlone(); err != nil {
		t.Fatal(err)
	}
	n.decider.start()
	return n
}

func (n *tokenNode) stop() {
	close(n.decider.quit)
	<-n.decider.ended
	n.kept.stop()
}

// acquire takes a key, and returns a function that renews its lease, or releases it when given 0.
func (n *tokenNode) acquire(key string, lease time.Duration) func(time.Duration) {
	d, keys := n.decider, append(locktable.KeySet{byte(len(key))}, key...)
	d.do(func() { d.table.Acquire(d.now(), &locktable.Acquire{Session: 1, ID: 1, Keys: keys, Lease: lease}) })
	synctest.Wait()
	held := locktable.Release{Session: 1, ID: 1, Keys: keys}
	d.do(func() { held.Token = n.token })
	return func(lease time.Duration) {
		d.do(func() {
			if lease == 0 {
				d.table.Release(d.now(), &held)
			} else {
				d.table.Extend(d.now(), &held, lease)
			}
		})
		synctest.Wait()
	}
}

// wantGrace checks the grace period that would follow a crash at this moment.
func (n *tokenNode) wantGrace(least, most time.Duration) {
	n.t.Helper()
	synctest.Wait()
	image := n.t.TempDir()
	if err := os.CopyFS(image, os.DirFS(n.settings.DataDir)); err != nil {
		n.t.Fatal(err)
	}
	f, err := store.OpenTokenFile(image, 1)
	if err != nil {
		n.t.Fatal(err)
	}
	defer f.Close()
	if got := f.Grace(); got < least || got > most {
		n.t.Errorf("the grace period would be %v, want %v to %v", got, least, most)
	}
}

func TestGracePeriodShrinksWithTheLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startTokenNode(t, dir)
		mistake := n.acquire("mistake", 8*time.Hour)
		n.acquire("seat", 100*time.Second)
		<-time.After(20 * time.Second)
		n.wantGrace(8*time.Hour-20*time.Second, 9*time.Hour)
		mistake(0)
		<-time.After(10 * time.Second)
		n.wantGrace(70*time.Second, 80*time.Second)
		n.stop()

		n = startTokenNode(t, dir) // has forgotten the seat, whose lease still runs
		<-time.After(40 * time.Second)
		n.wantGrace(30*time.Second, 45*time.Second)
		<-time.After(time.Minute)
		n.wantGrace(0, 0)
		n.acquire("mistake", 8*time.Hour)(0)
		n.stop()
		n.wantGrace(0, 0)
	})
}

func TestGracePeriodCoversEveryRunningLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, rnd := startTokenNode(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
		defer n.stop()
		var lastExpiry time.Time
		covered := func(lease time.Duration) {
			if time.Until(lastExpiry) < lease {
				lastExpiry = time.Now().Add(lease)
			}
			n.wantGrace(time.Until(lastExpiry), time.Minute)
		}
		for i := range 15 {
			lease, renewed := time.Duration(1+rnd.IntN(30))*time.Second, time.Duration(1+rnd.IntN(40))*time.Second
			renew := n.acquire(fmt.Sprint("seat", i), lease)
			covered(lease)
			<-time.After(lease * 3 / 4)
			renew(renewed)
			covered(renewed)
			<-time.After(time.Duration(rnd.IntN(8)) * graceReview)
			covered(0)
		}
	})
}

// pauseReview has the writer run a review in place of a write, and holds it before the last step of its scan.
func (n *tokenNode) pauseReview() (proceed func()) {
	k, paused, resumed, steps := n.kept, make(chan struct{}), make(chan struct{}), 0
	interrupted := func() bool {
		steps++
		if steps == locktable.Shards/shardsPerTurn {
			close(paused)
			<-resumed
		}
		return false
	}
	k.keep = func(promise) (promise, error) {
		err := k.reviewGrace(interrupted)
		return *k.stored.Load(), err
	}
	k.wants <- promise{}
	<-paused
	return func() { close(resumed) }
}

func TestAReviewKeepsTheLeaseOfAGrantThatTheScanMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTokenNode(t, t.TempDir())
		defer n.stop()
		n.acquire("earlier", time.Hour)(0)
		n.acquire("seat", time.Minute)
		<-time.After(graceReview + time.Second) // the next review may lower the hour

		proceed := n.pauseReview()
		n.acquire("late", time.Hour) // the file still covers it
		proceed()
		n.wantGrace(time.Hour, 2*time.Hour)
	})
}

func TestStopDuringAReviewKeepsALeaseThatTheScanMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTokenNode(t, t.TempDir())
		n.acquire("earlier", time.Hour)(0)
		renew := n.acquire("seat", time.Minute)
		<-time.After(graceReview + time.Second) // the next review may lower the hour

		proceed := n.pauseReview()
		renew(time.Hour)
		n.stop()
		proceed()
		<-n.kept.ended
		n.wantGrace(59*time.Minute, 2*time.Hour)
	})
}

func TestOnlyGrantsThatTheFileMustLearnOfTakeARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTokenNode(t, t.TempDir())
		defer n.stop()
		records := func() (count uint64) {
			n.decider.do(func() { count = n.decider.records })
			return count
		}
		n.acquire("seat", time.Minute)(0)
		before := records()
		for range 100 {
			n.acquire("seat", time.Minute)(0)
		}
		if made := records() - before; made != 0 {
			t.Errorf("100 covered grants took %d records", made)
		}

		// A review must not overlook the traffic that needs no record.
		for range 4 * graceReview / time.Second {
			<-time.After(time.Second)
			n.acquire("seat", time.Minute)(0)
			n.wantGrace(time.Minute, 2*time.Minute)
		}

		release := n.acquire("seat", time.Minute)
		d, keys := n.decider, locktable.KeySet("\x04seat")
		d.do(func() {
			d.table.Acquire(d.now(), &locktable.Acquire{Session: 2, ID: 1, Keys: keys, Wait: time.Minute, Lease: time.Hour})
		})
		release(0)
		n.wantGrace(time.Hour, 2*time.Hour)
	})
}

func TestGrantsWithoutARecordStillBringTheNextBlockOfTokensDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTokenNode(t, t.TempDir())
		defer n.stop()
		n.acquire("seat", time.Minute)(0)
		// Pretend that the reserved tokens are nearly due.
		var limit uint64
		n.decider.do(func() {
			limit = uint64(n.decider.table.NextToken()) + tokensAhead + 3
			n.kept.known.token, n.kept.asked.token = limit, limit
			n.kept.allow()
		})
		for range 5 {
			n.acquire("seat", time.Minute)(0)
		}
		n.decider.do(func() {
			if n.kept.asked.token <= limit {
				t.Errorf("token %d is next, and nobody has asked for more than %d", n.decider.table.NextToken(), limit)
			}
		})
	})
}
