package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strings"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func overHTTP(address string) (*library, error) {
	api, err := reservation.New(address, reservation.Options{Token: token})
	if err != nil {
		return nil, err
	}
	hold := func(ctx context.Context, request reservation.Request, work func()) error {
		return api.Hold(ctx, request, func(_ context.Context, held *reservation.Reservation) error {
			held.FailIfLost(true)
			work()
			return nil
		})
	}
	return &library{
		hold: func(ctx context.Context, key string, work func()) error {
			return hold(ctx, reservation.Request{Keys: []string{key}, Lease: turn.Lease, Queue: new(true)}, work)
		},
		cart: func(ctx context.Context) error {
			held, err := api.Reserve(ctx, reservation.Request{Keys: cart, Lease: turn.Lease})
			if err != nil {
				return err
			}
			return held.End(ctx)
		},
		permit: func(ctx context.Context) error {
			return hold(ctx, reservation.Request{Semaphore: turn.Semaphore, Lease: turn.Lease}, func() {})
		},
		pick: func(ctx context.Context) error {
			held, err := api.Reserve(ctx, reservation.Request{Pick: turn.CartSeats, From: rows, Lease: turn.Lease})
			if err != nil {
				return err
			}
			return held.End(ctx)
		},
		seatMap: func(seats []string) countTaken {
			hall := api.SeatMap(seats)
			return func(ctx context.Context) (int, error) {
				states, err := hall.States(ctx)
				return len(states) - strings.Count(states, "f"), err
			}
		},
	}, nil
}

func overLockProtocol(address string) (*library, error) {
	broker, err := client.Open(address, client.Token(token))
	if err != nil {
		return nil, err
	}
	return &library{hold: func(ctx context.Context, key string, work func()) error {
		ticket, err := broker.Acquire(ctx, key, client.Wait(turn.Lease), client.Lease(turn.Lease), client.Work(0))
		if err != nil {
			return err
		}
		work()
		return ticket.Release(ctx)
	}}, nil
}

func onRedis(address string) (*library, error) {
	peer := redis.NewClient(&redis.Options{Addr: address, Password: token, ReadTimeout: turn.Lease})
	locks := redislock.New(peer)
	polling := &redislock.Options{RetryStrategy: redislock.LinearBackoff(turn.Poll)}
	evaluate := func(ctx context.Context, keys []string, scripts ...string) error {
		owner := rand.Text()
		for _, script := range scripts {
			done, err := peer.EvalSha(ctx, os.Getenv(script), keys, owner).Bool()
			if err != nil {
				return err
			}
			if !done {
				return fmt.Errorf("%s has refused", script)
			}
		}
		return nil
	}
	return &library{
		hold: func(ctx context.Context, key string, work func()) error {
			lock, err := locks.Obtain(ctx, key, turn.Lease, polling)
			if err != nil {
				return err
			}
			work()
			return lock.Release(ctx)
		},
		cart: func(ctx context.Context) error {
			return evaluate(ctx, cart, "TAKE_CART", "RELEASE_CART")
		},
		permit: func(ctx context.Context) error {
			return evaluate(ctx, []string{turn.Semaphore}, "TAKE_PERMIT", "RELEASE_PERMIT")
		},
		pick: func(ctx context.Context) error {
			owner := rand.Text()
			first, err := peer.EvalSha(ctx, os.Getenv("PICK"), candidates, owner).Int()
			if err != nil {
				return err
			}
			return peer.EvalSha(ctx, os.Getenv("RELEASE_CART"), candidates[first-1:][:turn.CartSeats], owner).Err()
		},
		seatMap: func(seats []string) countTaken {
			return func(ctx context.Context) (taken int, err error) {
				owners, err := peer.MGet(ctx, seats...).Result()
				for _, owner := range owners {
					if owner != nil {
						taken++
					}
				}
				return taken, err
			}
		},
	}, nil
}
