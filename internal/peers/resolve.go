package peers

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// NameDelay is how long DNS may take to learn a member's new address before that counts as a fault.
// It is twice the time for which Kubernetes caches an answer by default.
const NameDelay = time.Minute

// HasHostName reports whether the host:port address depends on DNS.
func HasHostName(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	_, err := netip.ParseAddr(host)
	return err != nil && host != "" && host != "localhost"
}

// resolve finds the addresses of a peer that a name stands for. Go has one question under way for a name, however many ask, and
// keeps it as long as anybody does. Members ask again and again: one lost answer then cuts them off until the resolver gives up,
// 40 s later. So a question of our own goes beside the shared one, which alone gets past a name server that is down.
func resolve(ctx context.Context, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	type answer struct {
		hosts []net.IPAddr
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	shared := net.DefaultResolver
	own := &net.Resolver{PreferGo: shared.PreferGo, StrictErrors: shared.StrictErrors, Dial: shared.Dial}
	answers := make(chan answer, 2)
	for _, r := range []*net.Resolver{shared, own} {
		go func() { // ends with its answer, or ctx
			hosts, err := r.LookupIPAddr(ctx, host)
			answers <- answer{hosts, err}
		}()
	}
	var failures []error
	for range cap(answers) {
		a := <-answers
		if a.err == nil {
			addresses := make([]string, len(a.hosts))
			for i, h := range a.hosts {
				addresses[i] = net.JoinHostPort(h.String(), port)
			}
			return addresses, nil
		}
		failures = append(failures, a.err)
	}
	if failures[0].Error() == failures[1].Error() {
		return nil, failures[0]
	}
	return nil, errors.Join(failures...)
}

// nextAddressAfter is how long an address has before the next is tried beside it; RFC 8305 advises 250 ms.
const nextAddressAfter = 250 * time.Millisecond

// dialEach connects to the first of some addresses that takes it. The next is tried when one has failed, or has said nothing for
// nextAddressAfter: earlier if ctx leaves too little time for all. Connections that came too late are closed. If all fail, the error
// is the first one's.
func dialEach(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error), addresses []string) (net.Conn, error) {
	pause := nextAddressAfter
	if end, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(end)/time.Duration(len(addresses)))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		conn net.Conn
		err  error
	}
	ended, returned := make(chan attempt), make(chan struct{})
	defer close(returned)
	try := func(address string) {
		conn, err := dial(ctx, "tcp", address)
		select {
		case ended <- attempt{conn, err}:
		case <-returned:
			if err == nil {
				conn.Close()
			}
		}
	}
	next := time.NewTimer(0)
	defer next.Stop()
	var failures []error
	for left := addresses; len(failures) < len(addresses); {
		select {
		case <-next.C:
			if len(left) > 0 {
				go try(left[0]) // ends with ctx
				left = left[1:]
				next.Reset(pause)
			}
		case a := <-ended:
			if a.err == nil {
				return a.conn, nil
			}
			failures = append(failures, a.err)
			next.Reset(0)
		}
	}
	return nil, failures[0]
}
