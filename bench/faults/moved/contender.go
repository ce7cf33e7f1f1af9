package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/client"
)

const hotKey = "hot"

// contender holds a key of its own from start to end, and takes turns on hotKey.
type contender struct {
	locker
	name    string
	session int32
	rec     *history.Recorder
	turns   atomic.Int64
}

// run ends with ctx, or at the first failure.
func (c *contender) run(ctx context.Context) error {
	releaseOwn, err := c.take("own-" + c.name)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		release, err := c.take(hotKey)
		if err != nil {
			return err
		}
		time.Sleep(pollInterval)
		err = release()
		// In a failover, a release may be answered late, or its second copy may find the key free.
		if err != nil && !errors.Is(err, client.ErrNotHeld) && !errors.Is(err, client.ErrReleaseUnconfirmed) {
			return err
		}
		c.turns.Add(1)
	}
	if err := releaseOwn(); err != nil {
		return fmt.Errorf("its own key was lost: %w", err)
	}
	return nil
}

// take acquires a key, and records the acquire and its release.
func (c *contender) take(key string) (release func() error, err error) {
	called := c.rec.Now()
	token, giveBack, err := c.acquire(key)
	if err != nil {
		return nil, err
	}
	c.rec.Add(history.Op{
		Kind: history.Acquire, Outcome: history.Granted, Key: key, Token: token, Owner: token, Wait: patience, Lease: lease,
		Call: called, Return: c.rec.Now(), Client: c.name, Session: c.session,
	})
	return func() error {
		op := history.Op{Kind: history.Release, Outcome: history.Released, Key: key, Token: token, Call: c.rec.Now(), Client: c.name, Session: c.session}
		err := giveBack()
		op.Return = c.rec.Now()
		if err != nil {
			op.Outcome, op.Gone, op.Return = history.Unknown, op.Return, history.Never
		}
		c.rec.Add(op)
		return err
	}, nil
}
