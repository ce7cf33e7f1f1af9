package raftglue

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// BoundToken makes the register a TokenBounder: each record counts as one token.
func (r *register) BoundToken(highest uint64, _ []byte) uint64 { return highest + 1 }

// reversion is a cluster in which one member is down, and a second is about to be reverted to a disk snapshot.
type reversion struct {
	*world
	witness, reverted, away int
	image                   string
}

func beginReversion(t *testing.T, dir string) *reversion {
	w := durableWorld(t, dir)
	w.serve()
	w.mustCommit(time.Second)
	wait(time.Second)
	witness := w.led().slotNow()
	r := &reversion{world: w, witness: witness, reverted: (witness + 1) % 3, away: (witness + 2) % 3, image: dir + "/image"}
	w.kill(r.away)
	copyDir(t, w.procs[r.reverted].cfg.DataDir, r.image)
	return r
}

func (r *reversion) commitMany(records int) {
	r.t.Helper()
	for range records {
		r.mustCommit(5 * time.Second)
	}
}

// revert lets the reverted member and the one that was away form a quorum.
func (r *reversion) revert() {
	own := r.procs[r.reverted].cfg.DataDir
	r.kill(r.reverted)
	if err := os.RemoveAll(own); err != nil {
		r.t.Fatal(err)
	}
	copyDir(r.t, r.image, own)
	r.start(r.reverted)
	r.start(r.away)
}

// expectWithdrawal checks that the witness reports the loss and keeps its records, also after a restart.
func (r *reversion) expectWithdrawal(records int) {
	r.t.Helper()
	for range 2 {
		p := r.procs[r.witness]
		r.within(20*time.Second, "the loss is found", func() bool { return p.Status().EntriesLost })
		wait(3 * time.Second)
		if ready, why := p.Ready(); ready || !strings.Contains(why, "lost entries") || p.reg.now().Active {
			r.t.Errorf("ready %v (%q), role %+v", ready, why, p.reg.now())
		}
		if got := p.hello().Highest; got < uint64(records) {
			r.t.Errorf("highest token %d, want at least %d", got, records)
		}
		isDown := func(m peers.MemberStatus) bool { return m.Slot == r.witness && m.Seen && !m.Live }
		if !slices.ContainsFunc(r.led().Status().Members, isDown) {
			r.t.Errorf("the leader counts on the witness\n%s", r.describe())
		}
		r.kill(r.witness)
		r.start(r.witness)
	}
}

func TestARestartedMemberFindsItsEntriesLost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		sameTerm bool // the lost entries have the term of their replacements, so Raft sees no conflict
		later    int  // records of the new quorum
	}{
		{"shorter log", false, 1}, {"longer log", false, 40}, {"two leaders in one term", true, 40},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				r := beginReversion(t, dir)
				defer r.stopAll()
				if c.sameTerm {
					wait(time.Second) // so that the leader chooses the live member
					if err := r.led().Transfer(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				r.commitMany(20)
				wait(time.Second)
				records := len(r.acked)
				r.kill(r.witness)
				r.revert()
				r.commitMany(c.later)
				r.start(r.witness)
				r.expectWithdrawal(records)
			})
		})
	}
}

func TestALossIsFoundAfterTheLeaderHasCompactedIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		r := beginReversion(t, dir)
		defer r.stopAll()
		r.commitMany(20)
		records := len(r.acked)
		r.kill(r.witness)
		r.revert()
		r.commitMany(40)
		r.compact(r.led().slotNow(), 1)
		r.start(r.witness)
		r.expectWithdrawal(records)
	})
}

func TestLostEntriesAtTheStartOfTheLogAreKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		r := beginReversion(t, dir)
		defer r.stopAll()
		r.compact(r.witness, 0)
		r.commitMany(20)
		wait(time.Second)
		records := len(r.acked)
		r.kill(r.witness)
		r.revert()
		r.commitMany(1)
		r.start(r.witness)
		r.expectWithdrawal(records)
	})
}

func TestARunningMemberFindsItsEntriesLost(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		r := beginReversion(t, dir)
		defer r.stopAll()
		r.commitMany(20)
		records := len(r.acked)
		for _, other := range []int{r.reverted, r.away} {
			r.net.Cut(hostOf(r.witness), hostOf(other))
			r.net.Cut(hostOf(other), hostOf(r.witness))
		}
		wait(time.Second)
		r.revert()
		r.commitMany(1)
		r.net.HealAll()
		r.expectWithdrawal(records)
	})
}

func TestAnUncommittedTailIsNoLoss(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		deposed := w.led()
		slot := deposed.slotNow()
		for other := range w.procs {
			w.net.Cut(hostOf(slot), hostOf(other))
		}
		for range 5 {
			deposed.Propose([]byte("never committed"), func() {})
		}
		wait(2 * time.Second)
		w.net.Lose(hostOf(slot))
		w.kill(slot)
		w.net.HealAll()
		w.mustCommit(2 * time.Second)
		w.start(slot)
		w.within(5*time.Second, "all ready", w.allReady)
		w.check()
	})
}

// Restarts, partitions and compactions lose nothing, even if no entry is left before a snapshot.
func TestOrdinaryFaultsAreNoLoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2) {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			w := durableWorld(t, dir)
			defer w.stopAll()
			w.serve()
			for range 12 {
				w.disturb(random)
				w.within(20*time.Second, "all ready", w.allReady)
			}
			w.expectNoFailure()
			w.check()
		})
	}
}

// disturb cuts one member off while the others commit and compact, and then lets it return, with or without a restart.
func (w *world) disturb(random *rand.Rand) {
	slot := random.IntN(len(w.procs))
	for other := range w.procs {
		w.net.Cut(hostOf(slot), hostOf(other))
		w.net.Cut(hostOf(other), hostOf(slot))
	}
	if p := w.procs[slot]; p.reg.now().Active {
		p.Propose([]byte("never committed"), func() {})
	}
	wait(2 * time.Second)
	for range 2 {
		w.mustCommit(5 * time.Second)
		wait(100 * time.Millisecond) // a snapshot's name has the time
		w.compact(random.IntN(len(w.procs)), random.Uint64N(2))
	}
	w.net.Lose(hostOf(slot))
	if random.IntN(2) == 0 {
		w.kill(slot)
		w.start(slot)
	}
	w.net.HealAll()
}

// compact takes a snapshot, and keeps the given number of entries.
func (w *world) compact(slot int, trailing uint64) {
	w.t.Helper()
	r := w.procs[slot].consensus.Load().raft
	config := r.ReloadableConfig()
	config.TrailingLogs = trailing
	if err := r.ReloadConfig(config); err != nil {
		w.t.Fatal(err)
	}
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		w.t.Fatal(err)
	}
}

func TestASnapshotThatContradictsACommittedEntryIsRefused(t *testing.T) {
	t.Parallel()
	for name, contradict := range map[string]func(index, term uint64) (uint64, uint64){
		"another term for a committed entry": func(index, term uint64) (uint64, uint64) { return index - 1, term + 1 },
		"an earlier term for a later entry":  func(index, term uint64) (uint64, uint64) { return index + 9, term - 1 },
	} {
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			defer w.stopAll()
			w.serve()
			w.mustCommit(time.Second)
			w.mustCommit(time.Second)
			wait(time.Second)
			c := w.procs[(w.led().slotNow()+1)%3].consensus.Load()
			mark := c.history.current()
			if c.refusesSnapshot(mark.Index+9, mark.Term) {
				t.Errorf("%s: a snapshot that continues the log is refused", name)
			}
			if !c.refusesSnapshot(contradict(mark.Index, mark.Term)) || !c.history.lost.Load() {
				t.Errorf("%s: no loss is found", name)
			}
		})
	}
}

func TestWithoutALeaderTheHighestTokenCoversTheLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		best := w.led().slotNow()
		behind := (best + 1) % 3
		for i := range 30 {
			w.mustCommit(time.Second)
			switch i {
			case 10:
				if err := w.led().consensus.Load().raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
			case 20:
				w.kill(behind)
			}
		}
		w.stopAll()
		w.net.Cut(hostOf(best), hostOf(behind))
		w.start(best)
		w.start(behind)
		for _, p := range []*process{w.procs[best], w.procs[behind]} {
			s, err := peers.Admin{Peer: p.peerAddress, Token: peerToken, Network: w.net.Host("operator")}.Members()
			if err != nil || s.HighestToken != 30 {
				t.Errorf("asked at slot %d: highest token %d (%v), want 30", p.slotNow(), s.HighestToken, err)
			}
		}
	})
}
