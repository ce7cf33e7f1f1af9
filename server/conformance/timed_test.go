package conformance

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// timedFrame is a W with a lease of 250 s and age 0.
func timedFrame(owner, place uint64, wait time.Duration, keys ...string) []byte {
	set := []byte{byte(len(keys))}
	for _, key := range keys {
		set = append(append(set, byte(len(key))), key...)
	}
	return textFrame('W', u64(uint64(wait.Milliseconds()))[4:], []byte{250, 0, 0, 0, 0}, u64(owner), u64(place), set)
}

func (c *client) wantQueued(owner, ahead uint64, key string) (place uint64) {
	c.t.Helper()
	e := c.next()
	c.check(e, textFrame('Q', u64(owner), u64(e.token), u64(ahead)[4:], []byte(key)))
	return e.token
}

func (c *client) wantTimedGrant(owner uint64, key string) (token uint64, age time.Duration) {
	c.t.Helper()
	e := c.next()
	if len(e.raw) < 21 {
		c.t.Fatalf("got %q (%v), want a grant for owner %d", e.raw, e.err, owner)
	}
	c.check(e, textFrame('W', u64(e.token), u64(owner), e.raw[17:21], []byte(key)))
	return e.token, time.Duration(binary.BigEndian.Uint32(e.raw[17:])) * time.Millisecond
}

func TestKeySetsSurviveTheirLeader(t *testing.T) {
	slow.Test(t) // waits for two elections
	t.Parallel()
	f := newFleet(t)
	f.form()
	old := f.leader(0, 1, 2)
	c := f.nodes[old].dial(t, "v1")
	c.send(timedFrame(1, 0, time.Hour, "a", "c"))
	token, _ := c.wantTimedGrant(1, "a")
	c.send(timedFrame(2, 0, time.Hour, "b", "c"))
	second := c.wantQueued(2, 0, "b")
	c.send(timedFrame(3, 0, time.Hour, "a", "b"))
	third := c.wantQueued(3, 1, "a")

	f.nodes[old].signal(t, syscall.SIGKILL)
	<-f.nodes[old].done
	c = f.nodes[f.leader((old+1)%3, (old+2)%3)].dial(t, "v1")
	c.send(timedFrame(3, third, time.Hour, "a", "b"))
	c.wantQueued(3, 0, "a")
	c.send(timedFrame(2, second, time.Hour, "b", "c"))
	c.wantQueued(2, 0, "b")
	c.send(timedFrame(1, 0, time.Hour, "a", "c"))
	if again, _ := c.wantTimedGrant(1, "a"); again != token {
		t.Fatalf("the holder's re-send got token %d, want %d", again, token)
	}
	c.send(textFrame('X', u64(token), []byte{60}, []byte("a")))
	c.want(textFrame('X', u64(token), []byte("a")))
	c.release(0, token, "a")
	token, _ = c.wantTimedGrant(2, "b")
	c.release(0, token, "b")
	c.wantTimedGrant(3, "a")
}

func TestLargestKeySet(t *testing.T) {
	c := common(t, true).dial(t, "v1")
	var keys []string
	for i := range 16 {
		keys = append(keys, fmt.Sprintf("%0128d", i))
	}
	for _, b := range timedFrame(1, 0, 0, keys...) {
		c.send([]byte{b})
	}
	token, _ := c.wantTimedGrant(1, keys[0])
	c.send(timedFrame(2, 0, 0, keys[15]))
	c.want(refused("v1", 'T', 2, keys[15]))
	c.release(0, token, keys[0])
	c.release(0, c.grant(3, 0, 200, keys[15]), keys[15])
}

func TestResumableBudget(t *testing.T) {
	t.Parallel()
	play(t, start(t, "MAX_WAITERS=1", "MAX_TOTAL_WAITERS=1", "MAX_RESUMABLE_WAITERS=2"), "v1", `
		a > A 1 200 200 k
		a < A 1 $a k
		b > J 2 200 200 0 0 k
		b < Q 2 $b 0 k
		b > J 3 200 200 0 0 k
		b < Q 3 $c 1 k
		b > J 4 200 200 0 0 k
		b < B 4 k
		b > J 4 200 200 0 $b k
		b < B 4 k
		a > A 5 200 200 other
		a < A 5 $d other
		a > A 6 200 200 other
		a > R 5 $d other
		a < R 5 $d other
		a < A 6 $e other`)
}

// The release is waiting in the socket when the daemon resumes, so it may be decided before the timeout.
func TestNoGrantAfterAWaitRanOutDuringAPause(t *testing.T) {
	t.Parallel()
	const wait = 500 * time.Millisecond
	daemon := spawn(t)
	holder, late, patient := daemon.dial(t, "v1"), daemon.dial(t, "v1"), daemon.dial(t, "v1")
	token := holder.grant(1, 0, 250, "k")
	late.send(timedFrame(2, 0, wait, "k"))
	late.wantQueued(2, 0, "k")
	sent := time.Now()
	patient.send(timedFrame(3, 0, time.Hour, "k"))
	patient.next()
	daemon.halt(t)
	patient.quiet(wait + 10*time.Millisecond)
	holder.send(textFrame('R', u64(token), []byte("k")))
	daemon.signal(t, syscall.SIGCONT)
	late.want(refused("v1", 'T', 2, "k"))
	if _, age := patient.wantTimedGrant(3, "k"); age < wait || age > time.Since(sent) {
		t.Errorf("the grant reports a wait of %v, want %v to %v", age, wait, time.Since(sent))
	}
}
