package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	goredis "github.com/redis/go-redis/v9"

	"github.com/ticketing-go/ticketing/client"
)

const (
	crowdKeys    = 100
	crowdWait    = time.Second
	crowdLease   = 10 * time.Second
	crowdWork    = 10 * time.Millisecond
	crowdArrival = 50 * time.Microsecond // between callers, on average
	crowdPoll    = 100 * time.Millisecond
	holders      = 20
	holderLease  = 3 * time.Second
)

// crowdOrder is the input of the callers' process.
type crowdOrder struct {
	Addr, Token string
	Redis       bool
	Callers     int
	Length      time.Duration
}

// crowdResult is its output. Lost counts from the start, and the rest after the arrival.
type crowdResult struct {
	GrantsPerSecond float64
	Lost            int64
	LongestFailure  time.Duration
}

// crowdClient is one client that the crowd and the holders share.
type crowdClient interface {
	// use waits up to crowdWait for key, and holds it for crowdWork.
	use(key string) (granted bool)
	// keep takes key and renews its lease until the process ends. It calls lost at most once.
	keep(key string, lost func()) error
}

// beCrowd carries out the order on standard input. Its goroutines end with the process.
func beCrowd() error {
	var order crowdOrder
	if err := json.NewDecoder(os.Stdin).Decode(&order); err != nil {
		return err
	}
	var shared crowdClient
	if order.Redis {
		shared = redisCrowd{redislock.New(goredis.NewClient(&goredis.Options{Addr: order.Addr}))}
	} else {
		broker, err := client.Open(order.Addr, client.Token(order.Token))
		if err != nil {
			return err
		}
		shared = ourCrowd{broker}
	}
	result, err := runCrowd(shared, order.Callers, order.Length)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func runCrowd(shared crowdClient, callers int, length time.Duration) (crowdResult, error) {
	var grants, lost, longest atomic.Int64
	for i := range holders {
		if err := shared.keep(fmt.Sprint("held-", i), func() { lost.Add(1) }); err != nil {
			return crowdResult{}, err
		}
	}
	arrival := time.Duration(callers) * crowdArrival
	for i := range callers {
		go func() { // until the process ends
			key := fmt.Sprint("seat-", i%crowdKeys)
			time.Sleep(rand.N(arrival))
			for {
				began := time.Now()
				if shared.use(key) {
					grants.Add(1)
				} else {
					raise(&longest, int64(time.Since(began)))
				}
			}
		}()
	}
	time.Sleep(arrival + crowdWait)
	grants.Store(0)
	longest.Store(0)
	began := time.Now()
	time.Sleep(length)
	return crowdResult{float64(grants.Load()) / time.Since(began).Seconds(), lost.Load(), time.Duration(longest.Load())}, nil
}

func raise(peak *atomic.Int64, value int64) {
	for old := peak.Load(); value > old && !peak.CompareAndSwap(old, value); {
		old = peak.Load()
	}
}

type ourCrowd struct{ broker *client.Broker }

func (c ourCrowd) use(key string) bool {
	ticket, err := c.broker.Acquire(context.Background(), key, client.Wait(crowdWait), client.Lease(crowdLease), client.Work(crowdWork))
	if err != nil {
		return false
	}
	time.Sleep(crowdWork)
	_ = ticket.Release(context.Background()) // a key that stays held lowers the rate
	return true
}

func (c ourCrowd) keep(key string, lost func()) error {
	ticket, err := c.broker.Acquire(context.Background(), key, client.Lease(holderLease), client.Work(0), client.KeepAlive())
	if err != nil {
		return err
	}
	context.AfterFunc(ticket.Context(), lost)
	return nil
}

type redisCrowd struct{ locks *redislock.Client }

func (c redisCrowd) use(key string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), crowdWait)
	defer cancel()
	lock, err := c.locks.Obtain(ctx, key, crowdLease, &redislock.Options{RetryStrategy: redislock.LinearBackoff(crowdPoll)})
	if err != nil {
		return false
	}
	time.Sleep(crowdWork)
	_ = lock.Release(context.Background()) // a key that stays held lowers the rate
	return true
}

// keep renews after a third of the lease, and counts the lease from the send, as KeepAlive does.
func (c redisCrowd) keep(key string, lost func()) error {
	lock, err := c.locks.Obtain(context.Background(), key, holderLease, nil)
	if err != nil {
		return err
	}
	expiry := time.AfterFunc(holderLease, lost)
	go func() { // until the lease is lost, or the process ends
		for range time.Tick(holderLease / 3) {
			sent := time.Now()
			if lock.Refresh(context.Background(), holderLease, nil) != nil {
				continue
			}
			if !expiry.Stop() {
				return
			}
			expiry.Reset(holderLease - time.Since(sent))
		}
	}()
	return nil
}
