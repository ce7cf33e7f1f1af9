package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// The live holders renew together, and pause after the last reply.
const (
	liveHolders      = 100
	liveLeaseSeconds = 30
	renewalPause     = 20 * time.Millisecond
)

// holders keep their keys over one connection, and time their renewals.
type holders struct {
	conn     *frames.Conn
	renewals []byte // a frame for each key
	slowest  time.Duration
}

func holdKeys(addr, token string) (*holders, error) {
	conn, err := frames.Open(addr, "", []byte(token), formTimeout)
	if err != nil {
		return nil, err
	}
	h := &holders{conn: conn}
	for i := range liveHolders {
		key := fmt.Append(nil, "live-", i)
		granted, err := conn.AcquireKey(key, liveLeaseSeconds, formTimeout)
		if err != nil {
			h.close()
			return nil, err
		}
		h.renewals = frames.AppendRenew(h.renewals, granted, liveLeaseSeconds, key)
	}
	return h, nil
}

func (h *holders) close() { _ = h.conn.Close() }

// renewUntil renews all keys until ctx ends. It fails if a key is lost.
func (h *holders) renewUntil(ctx context.Context) error {
	for ; ctx.Err() == nil; time.Sleep(renewalPause) {
		sent := time.Now()
		if _, err := h.conn.Write(h.renewals); err != nil {
			return err
		}
		for range liveHolders {
			reply, err := h.conn.Next(formTimeout)
			if err != nil {
				return err
			}
			if reply.Op != frames.Renew {
				return fmt.Errorf("%w: %c %q to a renewal", frames.ErrAnswer, reply.Op, reply.Text)
			}
		}
		h.slowest = max(h.slowest, time.Since(sent))
	}
	return nil
}
