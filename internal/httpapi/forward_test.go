package httpapi

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// follower is a router whose leader is at the other end of a pipe.
type follower struct {
	*router
	dials atomic.Int32
}

type hijackable struct {
	http.ResponseWriter
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), nil), nil
}

func leaderThat(execute func(context.Context, *Request) Result) func(net.Conn, *http.Request) {
	a := &API{router: newRouter(fakeBackend{execute: execute})}
	return func(conn net.Conn, r *http.Request) { a.ServeMember(hijackable{conn: conn}, r) }
}

func newFollower(t *testing.T, leader func(net.Conn, *http.Request)) *follower {
	f := &follower{}
	f.router = newRouter(fakeBackend{dial: func() (net.Conn, error) {
		f.dials.Add(1)
		near, far := net.Pipe()
		go func() {
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				leader(far, r)
			}
		}()
		return near, nil
	}})
	t.Cleanup(f.close)
	f.elect(1)
	return f
}

func (f *follower) elect(n byte) { f.setLeader(Leader{Incarnation: [16]byte{n}}) }

func TestConcurrentRequestsShareOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t, leaderThat(func(_ context.Context, r *Request) Result {
			time.Sleep(r.Wait)
			return Result{Outcome: Held, Token: r.Serial}
		}))
		var all sync.WaitGroup
		for serial := range uint64(3 * sendQueue) {
			all.Go(func() {
				got := f.execute(t.Context(), &Request{Op: Poll, Serial: serial, Wait: time.Duration(serial%30) * time.Second})
				if got.Outcome != Held || got.Token != serial {
					t.Errorf("request %d received %+v", serial, got)
				}
			})
		}
		all.Wait()
		if f.dials.Load() != 1 {
			t.Errorf("%d connections", f.dials.Load())
		}
	})
}

func TestWritesAreResentOnlyIfTheyHadNoEffect(t *testing.T) {
	for op, want := range map[Op]Outcome{Create: Unknown, Change: Unknown, ReadSemaphore: Held, Delete: Unknown, Poll: Held, Read: Held, Renew: Held} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int32
			f := newFollower(t, leaderThat(func(ctx context.Context, _ *Request) Result {
				switch calls.Add(1) {
				case 1:
					return Result{Outcome: NotLeader}
				case 2:
					<-ctx.Done()
				}
				return Result{Outcome: Held}
			}))
			time.AfterFunc(time.Second, func() { f.elect(2) })
			if got := f.execute(t.Context(), &Request{Op: op}); got.Outcome != want || (calls.Load() == 2) != (want == Unknown) {
				t.Errorf("op %d: outcome %d after %d calls, want %d", op, got.Outcome, calls.Load(), want)
			}
		})
	}
}

func TestALongPollMovesToTheNextLeaderAndKeepsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, began := newFollower(t, leaderThat(keepWaiting)), time.Now()
		time.AfterFunc(20*time.Second, func() { f.elect(0) })
		time.AfterFunc(22*time.Second, func() { f.elect(2) })
		if got := f.execute(t.Context(), &Request{Op: Poll, Wait: maxWait}); got.Outcome != Waiting || time.Since(began) != maxWait {
			t.Errorf("got %+v after %v", got, time.Since(began))
		}
	})
}

func TestAnAbandonedPollIsCanceledOnTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan Result, 1)
		f := newFollower(t, leaderThat(func(ctx context.Context, r *Request) Result {
			ended <- keepWaiting(ctx, r)
			return Result{}
		}))
		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		f.execute(ctx, &Request{Op: Poll, Wait: maxWait})
		if got := <-ended; got.Outcome != Unknown {
			t.Error("the poll stayed parked, where it could claim an offer")
		}
	})
}

func TestLeadersThatDoNotServe(t *testing.T) {
	for status, want := range map[string]struct {
		outcome Outcome
		after   time.Duration
	}{
		"404 Not Found":           {Unknown, leaderWait},
		"503 Service Unavailable": {Unknown, leaderWait},
		"101 Switching Protocols": {Unknown, leaderWait}, // and then silence
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFollower(t, func(conn net.Conn, _ *http.Request) {
				_, _ = io.WriteString(conn, "HTTP/1.1 "+status+"\r\nContent-Length: 0\r\n\r\n")
			})
			for range 2 {
				synctest.Wait()
				began, dials := time.Now(), f.dials.Load()
				if got := f.execute(t.Context(), &Request{Op: Create}); got.Outcome != want.outcome || time.Since(began) != want.after || f.dials.Load() == dials {
					t.Errorf("%s: outcome %d after %v and %d dials, want %+v", status, got.Outcome, time.Since(began), f.dials.Load()-dials, want)
				}
			}
		})
	}
}

func TestAnOvertakenCreationIsResentOnlyWhileItsCallerWaits(t *testing.T) {
	const deletedAt = time.Hour
	for leaves, want := range map[bool]Outcome{false: Held, true: Unknown} {
		synctest.Test(t, func(t *testing.T) {
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			var created atomic.Bool
			f := newFollower(t, leaderThat(func(_ context.Context, r *Request) Result {
				if r.CallerSeen.At >= deletedAt {
					created.Store(true)
					return Result{Outcome: Held}
				}
				if leaves {
					hangUp()
				}
				return Result{Outcome: Overtaken, Clock: deletedAt}
			}))
			got := f.execute(ctx, &Request{Op: Create})
			synctest.Wait()
			if got.Outcome != want || created.Load() == leaves {
				t.Errorf("caller leaves: %t; outcome %d, created: %t", leaves, got.Outcome, created.Load())
			}
		})
	}
}
