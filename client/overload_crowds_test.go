package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/clienttest"
)

// onSimulatedBroker runs test in virtual time. A broker follows the real clock where that is ahead, so an hour passes first.
func onSimulatedBroker(t *testing.T, test func(*testing.T, *client.Broker)) {
	synctest.Test(t, func(t *testing.T) {
		broker := clienttest.NewServer(t).Broker()
		time.Sleep(time.Hour)
		test(t, broker)
	})
}

// runUnder calls work under the keys, and reports whether it got them within patience.
func runUnder(broker *client.Broker, keys []string, patience time.Duration, work func(context.Context)) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ticket, err := broker.AcquireAll(ctx, keys, client.Work(0))
	if err != nil {
		return false
	}
	work(ctx)
	_ = ticket.Close() // always nil
	return true
}

// takeTurns lets workers share one key for 8 s, each with a context of 1 s. It counts the timeouts of calls that begin after warmUp.
func takeTurns(broker *client.Broker, workers int, work, warmUp time.Duration) int64 {
	began := time.Now()
	var timeouts atomic.Int64
	var crowd sync.WaitGroup
	for range workers {
		crowd.Go(func() { // ends after 8 s
			for time.Since(began) < 8*time.Second {
				counts := time.Since(began) >= warmUp
				granted := runUnder(broker, []string{"row"}, time.Second, func(context.Context) { time.Sleep(work) })
				if counts && !granted {
					timeouts.Add(1)
				}
			}
		})
	}
	crowd.Wait()
	return timeouts.Load()
}

// With work of 30 ms, it outlasts the context, which a program may use only for the wait.
func TestPunctualWorkersHaveNoTimeout(t *testing.T) {
	for _, c := range []struct{ workers, workMillis int }{{91, 10}, {96, 10}, {100, 10}, {199, 5}, {34, 30}} {
		onSimulatedBroker(t, func(t *testing.T, broker *client.Broker) {
			if n := takeTurns(broker, c.workers, time.Duration(c.workMillis)*time.Millisecond, 0); n != 0 {
				t.Errorf("%+v: %d timeouts", c, n)
			}
		})
	}
}

func TestLeavingEarlyDoesNotOutlastItsCause(t *testing.T) {
	for workers, work := range map[int]time.Duration{96: 10 * time.Millisecond, 99: 10 * time.Millisecond, 195: 5 * time.Millisecond} {
		onSimulatedBroker(t, func(t *testing.T, broker *client.Broker) {
			stuck, err := broker.Acquire(t.Context(), "row", client.Work(0))
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(1500*time.Millisecond, func() { _ = stuck.Close() })
			if n := takeTurns(broker, workers, work, 5*time.Second); n != 0 {
				t.Errorf("%d timeouts of %d punctual workers, long after one slow holder", n, workers)
			}
		})
	}
}

func TestTimeoutsCostOtherKeysNoGrant(t *testing.T) {
	onSimulatedBroker(t, func(t *testing.T, broker *client.Broker) {
		var crowd sync.WaitGroup
		for i := range 60 {
			var cart []string
			for seat := range 8 {
				cart = append(cart, fmt.Sprint("seat-", i, "-", seat))
			}
			crowd.Go(func() { runUnder(broker, cart, time.Second, func(context.Context) { time.Sleep(4 * time.Second) }) }) // ends with its work
			synctest.Wait()
			crowd.Go(func() { // ends after 3 s
				for range 100 {
					runUnder(broker, cart, 30*time.Millisecond, func(context.Context) { t.Error("a taken cart was granted") })
				}
			})
		}
		time.Sleep(2 * time.Second)
		for i := range 500 {
			key := []string{fmt.Sprint("account-", i)}
			crowd.Go(func() {
				runUnder(broker, key, time.Second, func(context.Context) { time.Sleep(950 * time.Millisecond) })
			}) // ends with its work
			synctest.Wait()
			crowd.Go(func() { // ends with its context
				if !runUnder(broker, key, time.Second, func(context.Context) {}) {
					t.Errorf("%s became free in time, but was not granted", key)
				}
			})
		}
		crowd.Wait()
	})
}

// Orders arrive evenly, take 10 ms, and are canceled by their context. So at most 100 finish in a second.
func TestAnOverloadedKeyKeepsFinishingOrders(t *testing.T) {
	const warmUp, length = 8 * time.Second, 8 * time.Second
	for arrivals, want := range map[int]float64{115: 90, 150: 99, 300: 99} {
		onSimulatedBroker(t, func(t *testing.T, broker *client.Broker) {
			began := time.Now()
			var finished atomic.Int64
			order := func(ctx context.Context) {
				select {
				case <-time.After(10 * time.Millisecond):
					if at := time.Since(began); at > warmUp && at <= warmUp+length {
						finished.Add(1)
					}
				case <-ctx.Done():
				}
			}
			var crowd sync.WaitGroup
			for time.Since(began) < warmUp+length {
				time.Sleep(time.Second / time.Duration(arrivals))
				crowd.Go(func() { runUnder(broker, []string{"row"}, time.Second, order) }) // ends with its context
			}
			crowd.Wait()
			rate := float64(finished.Load()) / length.Seconds()
			if rate < want {
				t.Errorf("%v arrivals a second: %v orders a second, want at least %v", arrivals, rate, want)
			}
		})
	}
}
