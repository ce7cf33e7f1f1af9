package main

import (
	"fmt"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
)

// arrivalSide is a peer that load.Arrivals can drive.
type arrivalSide interface {
	peer
	endpoint() (endpoint, error)
}

// endpoint is where and how a started service is asked for locks.
type endpoint struct {
	target  load.Target
	dialect load.Dialect
	pid     int // of the server that gets the connections
}

// serving returns the standalone node, or the leader.
func (o *ours) serving() (*fleet.Node, error) {
	if o.nodes == 1 {
		return o.fleet.Nodes[0], nil
	}
	if leader := o.fleet.Leader(); leader != nil {
		return leader, nil
	}
	return nil, errNoLeader
}

func (o *ours) endpoint() (endpoint, error) {
	node, err := o.serving()
	if err != nil {
		return endpoint{}, err
	}
	target := load.Target{Addr: node.Addr, Token: []byte(o.fleet.Token), CPU: o.cpu()}
	return endpoint{target, load.FrameDialect{}, node.PID()}, nil
}

func (h *httpLocks) endpoint() (endpoint, error) {
	node, err := h.serving()
	if err != nil {
		return endpoint{}, err
	}
	target, dialect := load.OverHTTP(load.Target{Addr: node.HTTP, Token: []byte(h.fleet.Token), CPU: h.cpu()})
	return endpoint{target, dialect, node.PID()}, nil
}

func (r *redis) endpoint() (endpoint, error) {
	target := load.Target{Addr: r.process.Addr, CPU: r.cpu(), Greet: silent}
	return endpoint{target, redisDialect{unlock: r.scripts[deleteOwn]}, r.process.PID}, nil
}

func (r *replicatedRedis) endpoint() (endpoint, error) {
	at, err := r.redis.endpoint()
	at.dialect = redisDialect{unlock: r.scripts[deleteOwn], replicated: true}
	return at, err
}

// redisDialect is the plain recipe.
type redisDialect struct {
	unlock     string // the name of deleteOwn
	replicated bool   // a grant needs the confirmation of a replica
}

func (d redisDialect) AppendAcquire(dst []byte, key string) []byte {
	dst = command(dst, "SET", key, "owner", "NX", "PX", leaseMilliseconds)
	if d.replicated {
		return confirmed(dst)
	}
	return dst
}

func (d redisDialect) AppendRelease(dst []byte, key string, _ uint64) []byte {
	return command(dst, "EVALSHA", d.unlock, "1", key, "owner")
}

// Decode tells the replies apart by their type: SET returns a status, and the script a number.
func (d redisDialect) Decode(buf []byte) (load.LockReply, error) {
	size, err := granted(buf)
	if size == 0 || err != nil {
		return load.LockReply{}, err
	}
	if buf[0] == ':' {
		return load.LockReply{Bytes: size, Outcome: load.LockReleased}, nil
	}
	if d.replicated {
		confirmation, err := granted(buf[size:])
		if err != nil {
			return load.LockReply{}, fmt.Errorf("no replica has confirmed the grant: %w", err)
		}
		if confirmation == 0 {
			return load.LockReply{}, nil
		}
		size += confirmation
	}
	return load.LockReply{Bytes: size, Outcome: load.LockGranted}, nil
}
