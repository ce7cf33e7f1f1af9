package rehearse

import (
	"fmt"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const scrapeEvery = 200 * time.Millisecond

// watchWaiters samples the waiters in the servers' own metrics, until peak is called. peak returns the highest sample, or nil if the
// admin addresses are unknown.
func (r *running) watchWaiters(addresses string) (peak func() *int, err error) {
	admins := strings.Fields(strings.ReplaceAll(addresses, ",", " "))
	for _, addr := range admins {
		if _, err := waitersAt(addr); err != nil {
			return nil, fmt.Errorf("%w: cannot read the metrics at %s: %w", ErrOptions, addr, err)
		}
	}
	if r.fleet != nil {
		for _, n := range r.fleet.Nodes {
			admins = append(admins, n.Admin)
		}
	}
	result := make(chan *int)
	go func() { // ends when peak is called
		var most *int
		tick := time.Tick(scrapeEvery)
		for {
			for _, addr := range admins {
				n, err := waitersAt(addr)
				if err != nil {
					continue
				}
				if most == nil || n > *most {
					most = &n
				}
			}
			select {
			case result <- most:
				return
			case <-tick:
			}
		}
	}()
	return func() *int { return <-result }, nil
}

func waitersAt(admin string) (int, error) {
	metrics, err := (&daemon.Process{Admin: admin}).Metrics()
	if err != nil {
		return 0, err
	}
	n, err := metrics.Get("ticketing_waiters")
	return int(n), err
}
