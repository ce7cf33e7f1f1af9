package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/peerenv"
	"github.com/ticketing-go/ticketing/internal/peers"
)

// atPeer does something at the peer given, or at the first member of CLUSTER that answers.
func (w *World) atPeer(peer string, do func(peers.Admin) error) error {
	return w.atPeers(peer, func(a peers.Admin) (err error) {
		for _, p := range append([]string{a.Peer}, a.Others...) {
			a.Peer, a.Others = p, nil
			err = do(a)
			var no *peers.Refused
			if err == nil || errors.As(err, &no) {
				return err
			}
			err = fmt.Errorf("%s: %w", p, err)
		}
		return err
	})
}

const (
	// startPatience is how long `ticketing init` waits for members to start, and startRetry how often it asks meanwhile.
	startPatience = 5 * time.Second
	startRetry    = 100 * time.Millisecond
)

// initPatience returns how long `ticketing init` waits by default.
func (w *World) initPatience(peer string) time.Duration {
	addresses := append(input.Servers(w.setting("CLUSTER")), input.Address(peer, input.DefaultPort))
	if slices.ContainsFunc(addresses, peers.HasHostName) {
		return peers.NameDelay
	}
	return startPatience
}

// atStartingPeer is atPeer, repeated until ctx ends while a member is not up.
func (w *World) atStartingPeer(ctx context.Context, peer string, do func(peers.Admin) error) error {
	for {
		err := w.atPeer(peer, do)
		if !mayBeStarting(err) {
			return err
		}
		if !pause.For(startRetry, ctx.Done()) {
			return err
		}
	}
}

// mayBeStarting reports whether the peer could not be connected to, or says that another member is silent. In both cases the
// request has changed nothing.
func mayBeStarting(err error) bool {
	if refused, ok := errors.AsType[*peers.Refused](err); ok {
		return refused.Retry
	}
	return peers.Absent(err)
}

// atPeers does something that needs the cluster, not one node of it, by way of the peer given, or of all in CLUSTER: one of
// them may be down, or not a member yet.
func (w *World) atPeers(peer string, do func(peers.Admin) error) error {
	a, err := w.admin()
	if err != nil {
		return exit{err, exitUsage}
	}
	at := []string{peerenv.Address(peer)}
	if peer == "" {
		if at, err = w.peers(); err != nil {
			return exit{err, exitUsage}
		}
	}
	a.Peer, a.Others = at[0], at[1:]
	err = do(a)
	var no *peers.Refused
	if err == nil || errors.As(err, &no) {
		return err
	}
	return fmt.Errorf("%w (tried %s); %s", err, strings.Join(at, ", "), peerenv.Advice(a, err))
}

func (w *World) peers() (out []string, err error) {
	offset := peerenv.DefaultPortOffset
	if s := w.setting("PEER_PORT_OFFSET"); s != "" {
		n, ok := input.Count(s)
		if !ok || n > math.MaxUint16 {
			return nil, fmt.Errorf("PEER_PORT_OFFSET: %q is not a port offset", s)
		}
		offset = int(n)
	}
	list := input.Servers(w.setting("CLUSTER"))
	if len(list) == 0 {
		return nil, errors.New("no node specified; set CLUSTER as on the nodes, or pass --peer HOST:PORT with a member's " + input.PeerPortName)
	}
	for _, m := range list {
		p, err := peers.PeerAddress(m, offset)
		if err != nil {
			return nil, fmt.Errorf("CLUSTER: %w", err)
		}
		out = append(out, p)
	}
	return out, nil
}

func (w *World) admin() (peers.Admin, error) {
	return peerenv.Admin(w.setting, func(warning string) { fmt.Fprintln(w.Errs, "ticketing: warning:", warning) })
}

// tokenFromFile reads a file that holds one token, and prints any warning about it.
func (w *World) tokenFromFile(path string) (string, error) {
	return w.warned(input.ReadToken(input.Path(path)))
}

func (w *World) warned(token, warning string, err error) (string, error) {
	if warning != "" {
		fmt.Fprintln(w.Errs, "ticketing: warning:", warning)
	}
	return token, err
}
