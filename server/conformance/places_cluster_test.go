package conformance

import (
	"encoding/binary"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// joiner is a client that joins a queue and comes back to its place, as PROTOCOL.md section 9 says.
type joiner struct {
	*client
	owner, place uint64
	since        time.Time // its first send
}

// join sends the join again, or for the first time, on the connection that it has now.
func (j *joiner) join(key string) {
	if j.since.IsZero() {
		j.since = time.Now()
	}
	age := binary.BigEndian.AppendUint16(nil, uint16(time.Since(j.since)/time.Second))
	j.send(textFrame('J', []byte{120, 60}, age, u64(j.owner), u64(j.place), []byte(key)))
}

// queued reads the place.
func (j *joiner) queued(t testing.TB, key string, ahead int) {
	t.Helper()
	e := j.next()
	place := e.token
	if j.place != 0 {
		place = j.place
	}
	j.check(e, textFrame('Q', u64(j.owner), u64(place), u64(uint64(ahead))[4:], []byte(key)))
	j.place = place
}

// The queue survives its leader: in order when it is told to stop, and when it is killed. Nobody gets a B, and whoever comes back,
// in whatever order, is granted in the order of joining.
func TestPlacesSurviveTheirLeader(t *testing.T) {
	slow.Test(t) // waits for three elections and the return of a member
	t.Parallel()
	f := newFleet(t)
	f.form()
	leader := f.leader(0, 1, 2)
	holder := f.nodes[leader].dial(t, "v1")
	token := holder.grant(1, 10, 250, "hot")
	waiters := make([]*joiner, 6)
	for i := range waiters {
		waiters[i] = &joiner{client: f.nodes[leader].dial(t, "v1"), owner: uint64(100 + i)}
		waiters[i].join("hot")
		waiters[i].queued(t, "hot", i)
	}
	for _, how := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		f.nodes[leader].signal(t, how)
		<-f.nodes[leader].done
		for _, w := range waiters {
			e := w.next()
			for e.err == nil && e.raw[0] == 'L' {
				e = w.next()
			}
			if how == syscall.SIGTERM { // no answer to the join: the connection says that the node stops
				w.check(e, []byte("Enot_active\n"))
				w.wantEnd()
			}
		}
		old := leader
		leader = f.leader((old+1)%3, (old+2)%3)
		for i := len(waiters) - 1; i >= 0; i-- {
			waiters[i].client = f.nodes[leader].dial(t, "v1")
			waiters[i].join("hot")
			waiters[i].queued(t, "hot", 0) // the others are not back yet
		}
		if how == syscall.SIGTERM {
			f.begin(old)
			f.nodes[old].ready(t, formLimit)
			leader = f.leader(0, 1, 2)
		}
	}
	holder = f.nodes[leader].dial(t, "v1")
	holder.release(1, token, "hot")
	for _, w := range waiters {
		e := w.next()
		if e.err != nil || e.raw[0] != 'G' || e.token <= token {
			t.Fatalf("owner %d: got %q (%v), want a grant above token %d", w.owner, e.raw, e.err, token)
		}
		token = e.token
		w.send(textFrame('X', u64(token), []byte{60}, []byte("hot")))
		w.want(textFrame('X', u64(token), []byte("hot")))
		w.release(1, token, "hot")
	}
}
