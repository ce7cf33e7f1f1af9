package browser

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// Size of the sale: thousands of waiters over a hall of some hundred seats.
const (
	buyers    = 24  // connections
	perBuyer  = 200 // acquires that each has under way
	stuckFor  = 100 // of them wait for the key that is stuck
	workTime  = 20 * time.Millisecond
	stuckKey  = "arena/A/05-24"
	leaseLong = 250 // seconds
)

// clients are the names of those who buy.
var clients = []string{"checkout-eu-1", "checkout-eu-2", "checkout-us-1", "resale", "box-office"}

func tokenOf(client string) []byte { return []byte("the-token-of-" + client) }

// seat draws a key; the front rows are wanted most.
func seat(r *rand.Rand) []byte {
	square := func(n int) int { x := r.Float64(); return int(x * x * float64(n)) }
	return fmt.Appendf(nil, "arena/%c/%02d-%02d", "ABCDEF"[square(6)], 1+square(4), 1+square(20))
}

// sale is a number of clients that queue for seats until it ends.
type sale struct {
	t       *testing.T
	servers []string
	over    chan struct{} // closed at the end
	done    sync.WaitGroup
}

// startSale begins a sale that ends with the test.
func startSale(t *testing.T, servers ...string) *sale {
	s := &sale{t: t, servers: servers, over: make(chan struct{})}
	for i := range buyers {
		s.done.Go(func() { s.buy(i) }) // ends with over
	}
	t.Cleanup(func() {
		close(s.over)
		s.done.Wait()
	})
	return s
}

// buy goes from server to server until one serves, and again when that has gone.
func (s *sale) buy(i int) {
	r := rand.New(rand.NewPCG(1, uint64(i)))
	for try := i; ; try++ {
		if c, err := frames.Open(s.servers[try%len(s.servers)], "", tokenOf(clients[i%len(clients)]), time.Second); err == nil {
			s.serve(c, r, i)
			c.Close()
		}
		select {
		case <-s.over:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// serve takes one seat after the other, as long as the connection serves.
func (s *sale) serve(c *frames.Conn, r *rand.Rand, i int) {
	var out []byte
	for n := range perBuyer {
		key := seat(r)
		if n < (stuckFor+buyers-1)/buyers {
			key = []byte(stuckKey)
		}
		out = frames.AppendAcquire(out, leaseLong, 20, uint64(n), key)
	}
	for {
		if _, err := c.Write(out); err != nil {
			return
		}
		reply, err := c.Next(time.Second)
		out = out[:0]
		select {
		case <-s.over:
			return
		default:
		}
		switch {
		case os.IsTimeout(err):
		case err != nil || reply.Op == frames.Moved || reply.Op == frames.Error:
			return
		case reply.Op == frames.Granted:
			<-time.After(workTime)
			out = frames.AppendRelease(out, reply.Token, reply.Text)
			out = frames.AppendAcquire(out, leaseLong, 20, reply.Owner, seat(r))
		}
	}
}

// hang takes the key that gets stuck, on a connection of its own, and returns that with the token.
func hang(t *testing.T, server string) (*frames.Conn, uint64) {
	t.Helper()
	c, err := frames.Open(server, "", tokenOf(clients[0]), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	held, err := c.AcquireKey([]byte(stuckKey), leaseLong, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return c, held
}
