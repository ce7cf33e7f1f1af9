package httpapi

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestNoAcquisitionIsSentForACallerThatHasLeft(t *testing.T) {
	gone, leave := context.WithCancel(t.Context())
	leave()
	batchOf := func(ops ...Op) *Request {
		batch := &Request{Op: Batch}
		for _, op := range ops {
			batch.Batch = append(batch.Batch, &Request{Op: op})
		}
		return batch
	}
	for r, want := range map[*Request]bool{
		{Op: Create}: false, {Op: Change}: false, {Op: Delete}: true, {Op: Renew}: true,
		batchOf(Create, Delete): false, batchOf(Delete, Create): false, batchOf(Read, Create, Read): false, batchOf(Delete, Delete): true,
	} {
		sent := false
		new(leaderClock).send(gone, r, func(context.Context, *Request) Result {
			sent = true
			return Result{}
		})
		if sent != want {
			t.Errorf("operation %d with %d parts: sent %t", r.Op, len(r.Batch), sent)
		}
	}
}

func TestEveryCreationOfABatchKnowsWhenItsCallerWasSeen(t *testing.T) {
	batch := &Request{Op: Batch, CallerSeen: &Clock{time.Hour}, Batch: []*Request{{Op: Create}, {Op: Read}, {Op: Create}}}
	for _, i := range []int{0, 2} {
		if seen := batch.Operation(i).CallerSeen; seen == nil || seen.At != time.Hour {
			t.Errorf("operation %d has %v", i, seen)
		}
	}
}

// stalledLeader decides nothing, and tells which of its creations are abandoned.
type stalledLeader struct {
	mu        sync.Mutex
	conn      net.Conn
	abandoned []string
}

func (l *stalledLeader) serve(conn net.Conn, r *http.Request) {
	l.mu.Lock()
	l.conn = conn
	l.mu.Unlock()
	leaderThat(l.execute)(conn, r)
}

func (l *stalledLeader) execute(ctx context.Context, r *Request) Result {
	if r.Op == Batch {
		r = r.Operation(0)
	}
	isAbandoned := r.ForTable(ctx).Abandoned
	<-ctx.Done()
	l.mu.Lock()
	defer l.mu.Unlock()
	if isAbandoned() {
		l.abandoned = append(l.abandoned, r.ID)
	}
	return Result{Outcome: Unknown}
}

func (l *stalledLeader) wantAbandoned(t *testing.T, ids ...string) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := slices.Sorted(slices.Values(l.abandoned)); !slices.Equal(got, ids) {
		t.Fatalf("abandoned %q, want %q", got, ids)
	}
}

func TestAForwardedCreationIsAbandonedWithItsOwnCallerOrItsLink(t *testing.T) {
	for name, endLink := range map[string]func(*follower, *stalledLeader){
		"a broken link":  func(_ *follower, l *stalledLeader) { _ = l.conn.Close() },
		"another leader": func(f *follower, _ *stalledLeader) { f.elect(0) },
		"a shutdown":     func(f *follower, _ *stalledLeader) { f.close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := &stalledLeader{}
				f := newFollower(t, leader.serve)
				leave := map[string]context.CancelFunc{}
				var callers sync.WaitGroup
				for _, id := range []string{"a", "b", "batch-c", "batch-d"} {
					ctx, cancel := context.WithCancel(t.Context())
					leave[id] = cancel
					r := &Request{Op: Create, ID: id}
					callers.Go(func() { // ends with the link
						if strings.HasPrefix(id, "batch") {
							f.executeBatch(ctx, []*Request{r}, time.Now().Add(leaderWait))
						} else {
							f.execute(ctx, r)
						}
					})
					synctest.Wait()
				}
				leave["b"]()
				leader.wantAbandoned(t, "b")
				leave["batch-c"]()
				leader.wantAbandoned(t, "b", "batch-c")
				endLink(f, leader)
				leader.wantAbandoned(t, "a", "b", "batch-c", "batch-d")
				callers.Wait()
			})
		})
	}
}

// A long poll is a second request to the leader, which outlives the check of its caller's token.
func TestALongPollKeepsItsCallersNamePrefixesAndSerial(t *testing.T) {
	for _, retired := range []bool{false, true} {
		caller := shop
		caller.Retired = retired
		polls := make(chan *Request, 1) // for one request at a time
		a := startAPI(t, func(ctx context.Context, r *Request) Result {
			if r.Wait == 0 {
				return keepWaiting(ctx, r)
			}
			polls <- r
			<-ctx.Done()
			return Result{Outcome: Unknown}
		}, caller)
		c := newClient(t, a.Addr()).as("shop-token")
		for _, request := range []string{`PUT a?wait=30 {"semaphore":"door"}`, "POST a/wait?wait=30", "POST %61/wait?wait=30"} {
			response := c.start(request)
			r := <-polls
			if r.Client != shop.Name || !slices.Equal(r.Prefixes, shop.Prefixes) || r.ID != "a" || r.Serial != 7 || r.Leave {
				t.Errorf("%s: the leader got %+v", request, r)
			}
			a.SetClients([]Client{caller})
			(<-response).want(202)
		}
	}
}
