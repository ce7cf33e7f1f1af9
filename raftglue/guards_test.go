package raftglue

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// Entries arrive on connections of KindAppend, so those need every check that KindRaft has.
func TestBothKindsOfRaftConnectionAreJudgedAlike(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		n := w.procs[0].Node
		for _, cluster := range []peers.ClusterID{n.now.Load().cluster, peers.NewClusterID(), {}} {
			for _, meant := range []peers.Incarnation{n.inc, peers.NewIncarnation(), {}} {
				for _, kind := range []byte{peers.KindRaft, peers.KindAppend} {
					verdict := n.judge(&peers.Preface{Kind: kind, Cluster: cluster, Meant: meant, Own: peers.NewIncarnation()})
					own := cluster == n.now.Load().cluster
					if (verdict.Code == peers.Welcome) != (own && meant == n.inc) {
						t.Errorf("%c, own cluster %v, meant %v: verdict %d", kind, own, meant, verdict.Code)
					}
				}
			}
		}
	})
}

// steppedLog finishes each write with the next value of results.
type steppedLog struct {
	raft.LogStore
	results chan error
}

func (s steppedLog) StoreLogs(entries []*raft.Log) error {
	if err := <-s.results; err != nil {
		return err
	}
	return s.LogStore.StoreLogs(entries)
}

func TestConcurrentSyncsShareAWriteAndReturnOnlyAfterTheirOwn(t *testing.T) {
	for _, second := range []error{nil, errors.New("the disk has failed")} {
		synctest.Test(t, func(t *testing.T) {
			disk := steppedLog{raft.NewInmemStore(), make(chan error)}
			l := &leaderLog{LogStore: disk, mayQueue: func() bool { return true }}
			returned := make(chan error, 6) // one for each caller
			var callers sync.WaitGroup
			for _, index := range []uint64{1, 2} { // the second entry is queued during the write of the first
				if err := l.StoreLog(&raft.Log{Index: index}); err != nil {
					t.Fatal(err)
				}
				for range 3 {
					callers.Go(func() { returned <- l.syncThrough(index) }) // ends with its write
				}
				synctest.Wait()
			}

			for _, result := range []error{nil, second} {
				if len(returned) > 0 {
					t.Fatal("a caller has returned before its entry was written")
				}
				disk.results <- result
				synctest.Wait()
				if len(returned) != 3 {
					t.Fatalf("%d callers have returned after a write, want 3", len(returned))
				}
				for range 3 {
					if err := <-returned; !errors.Is(err, result) {
						t.Errorf("got %v, want %v", err, result)
					}
				}
			}
			callers.Wait()
		})
	}
}

func TestEveryWaiterForTheQuorumIsWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeard(func() ([]raft.ServerID, bool) { return []raft.ServerID{"b", "c"}, true }, time.Second)
		results := make(chan bool, 3) // one for each waiter
		for range cap(results) {
			go func() { results <- h.await(t.Context(), func() bool { return true }) }() // ends with the quorum
		}
		synctest.Wait()
		h.wake()
		synctest.Wait()
		if len(results) > 0 {
			t.Fatal("a wait has ended without a quorum")
		}
		h.acknowledged("b", 1, time.Now())
		for range cap(results) {
			if !<-results {
				t.Error("the quorum was not heard")
			}
		}
		if h.await(t.Context(), func() bool { return false }) {
			t.Error("a deposed leader hears a quorum")
		}
	})
}

func TestAChangeDuringTheChecksOfAWaitIsNotMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeard(func() ([]raft.ServerID, bool) { return []raft.ServerID{"b", "c"}, true }, time.Second)
		deposed := false
		leadsUntilAsked := func() bool {
			led := !deposed
			deposed = true
			h.wake()
			return led
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if h.await(ctx, leadsUntilAsked) || ctx.Err() != nil {
			t.Error("the wait has outlasted the leadership")
		}
	})
}
