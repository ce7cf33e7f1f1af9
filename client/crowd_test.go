package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/clienttest"
)

// impatientCall waits for a second at most, and limits that in one of the three possible ways.
func impatientCall(broker *client.Broker, key string, way int) (*client.Ticket, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	wait := time.Minute
	switch way % 3 {
	case 0:
		wait = time.Second
	case 1:
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	case 2:
		defer time.AfterFunc(rand.N[time.Duration](10)*100*time.Millisecond, cancel).Stop()
	}
	return broker.Acquire(ctx, key, client.Wait(wait), client.Lease(250*time.Second), client.Work(0))
}

// All times are multiples of the work, so that grants, cancellations, deadlines and Close keep coinciding.
func TestCloseAmidACrowdLeavesNoKeyHeld(t *testing.T) {
	const callers, keys, work = 1500, 10, 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.NewServer(t)
		broker := server.Broker()
		var holders [keys]atomic.Int32
		var grants atomic.Int32
		var closing atomic.Bool
		var crowd sync.WaitGroup
		for i := range callers {
			crowd.Go(func() {
				for {
					ticket, err := impatientCall(broker, fmt.Sprint(i%keys), i)
					switch {
					case errors.Is(err, client.ErrClosed):
						return
					case errors.Is(err, client.ErrTimeout), errors.Is(err, client.ErrCanceled):
						continue
					case err != nil:
						t.Error(err)
						return
					}
					grants.Add(1)
					if holders[i%keys].Add(1) > 1 && !closing.Load() {
						t.Errorf("key %d has two holders", i%keys)
					}
					time.Sleep(work)
					holders[i%keys].Add(-1)
					ticket.Close()
				}
			})
		}
		time.Sleep(4 * time.Second)
		closing.Store(true)
		if err := broker.Close(); err != nil {
			t.Error(err)
		}
		crowd.Wait()
		for key := range keys {
			if name := fmt.Sprint(key); server.Held(name) || server.Waiters(name) > 0 {
				t.Errorf("key %d is held, or has waiters", key)
			}
		}
		if want := int32(keys * 2 * time.Second / work); grants.Load() < want {
			t.Errorf("%d grants, want the keys in use for half of the time: %d", grants.Load(), want)
		}
	})
}
