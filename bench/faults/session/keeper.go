package session

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

const (
	keptKeys = "/kept/"
	// keeperPause is short enough for an acquire to be among the few records that are in flight when a stall begins.
	keeperPause = 10 * time.Millisecond
	// slowGrant is the latency from which a kept grant gets a rival.
	slowGrant = 100 * time.Millisecond
)

// Keeps reports whether the first holder of a key sends its acquire once, and keeps the key until the lease expires.
func Keeps(key string) bool { return strings.Contains(key, keptKeys) }

func (c *Crew) startKeeper() {
	if c.load.Keep == 0 {
		return
	}
	keeper := &seat{crew: c, dialer: c.dialer}
	rivals := &seat{crew: c, dialer: c.dialer}
	c.seats = append(c.seats, keeper, rivals)
	c.run(func() { c.keep(keeper, rivals) })
}

// keep acquires one new key after another. Behind each slow grant it queues a rival, whose own grant shows when the lease has ended.
func (c *Crew) keep(keeper, rivals *seat) {
	for n := uint64(0); c.sleep(keeperPause); n++ {
		s := keeper.session()
		if s == nil {
			continue
		}
		key := fmt.Sprint(c.load.Prefix, keptKeys, n)
		call, err := s.Acquire(key, 0, c.load.Keep, false)
		if err != nil {
			continue
		}
		<-call.Done
		switch op := call.Op; {
		case op.Outcome == history.Refused:
			keeper.refused(s)
		case op.Outcome == history.Granted && op.Return-op.Call >= slowGrant:
			rival := &joiner{seat: rivals, rnd: rand.New(rand.NewPCG(c.load.Seed, n)), key: key, lease: c.load.Keep}
			c.run(func() { rival.acquire() })
		}
	}
}
