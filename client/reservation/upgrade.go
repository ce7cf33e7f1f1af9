package reservation

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"
)

const (
	streamPath     = "/v1/stream"
	streamProtocol = "ticketing-stream"
)

// upgrade is a dial of a stream. It belongs to no caller. streams.mu guards it.
type upgrade struct {
	*streams
	isTrial  bool
	end      context.CancelCauseFunc // also closes the stream that it opens
	socket   net.Conn                // nil until it has connected
	returned chan struct{}           // closed once net/http has returned
}

// dial starts an upgrade. The caller holds ss.mu.
func (ss *streams) dial(isTrial bool) {
	ctx, end := context.WithCancelCause(context.Background())
	u := &upgrade{streams: ss, isTrial: isTrial, end: end, returned: make(chan struct{})}
	ss.upgrades[u] = struct{}{}
	go u.run(ctx) // ends with ctx, or when the connection does
}

// dropUpgrades ends all upgrades, which then report nothing, and returns them. The caller holds ss.mu.
func (ss *streams) dropUpgrades() map[*upgrade]struct{} {
	dropped := ss.upgrades
	ss.upgrades = map[*upgrade]struct{}{}
	for u := range dropped {
		u.end(errRetired)
	}
	return dropped
}

func (u *upgrade) run(ctx context.Context) {
	defer u.end(errRetired)
	resp, err := u.request(ctx)
	close(u.returned)
	conn := connectionOf(resp)
	if s := u.settle(conn, resp, err); s != nil {
		s.serve(ctx, conn)
	} else if resp != nil {
		_ = resp.Body.Close()
	}
}

func (u *upgrade) request(ctx context.Context) (*http.Response, error) {
	limit := time.AfterFunc(connectTimeout, func() { u.end(context.DeadlineExceeded) })
	defer limit.Stop()
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		limit.Reset(upgradeTimeout)
		u.connected(got.Conn)
	}}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodGet, u.address+streamPath, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", streamProtocol)
	u.client.authorize(req)
	return u.client.roundTrip(req, u.address)
}

// connected may be called again, because net/http tries another connection if a kept one is closed.
func (u *upgrade) connected(socket net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.socket = socket
	if _, isWanted := u.upgrades[u]; isWanted && u.isTrial {
		u.policy.connectedTrial(u.now())
		u.announce(nil, nil)
	}
}

// connectionOf returns the connection of a proper 101, and otherwise nil.
func connectionOf(resp *http.Response) io.ReadWriteCloser {
	if resp == nil || resp.StatusCode != http.StatusSwitchingProtocols || !strings.EqualFold(resp.Header.Get("Upgrade"), streamProtocol) {
		return nil
	}
	conn, _ := resp.Body.(io.ReadWriteCloser)
	return conn
}

// settle reports the result of the upgrade to the policy, and returns its stream if it has opened one.
func (u *upgrade) settle(conn io.Writer, resp *http.Response, err error) *stream {
	u.mu.Lock()
	defer u.unlockAndWarn()
	if _, isWanted := u.upgrades[u]; !isWanted {
		return nil
	}
	delete(u.upgrades, u)
	_, missed := errors.AsType[*miss](err)
	switch {
	case conn != nil:
		return u.open(conn)
	case missed && timedOut(err):
	case missed:
		u.policy.unreachable(u.now(), u.isTrial)
		u.announce(nil, err)
	case err != nil:
		u.policy.unanswered(u.now(), describeCause(err), u.isTrial)
		u.announce(nil, nil)
	default:
		u.policy.refused(u.now(), resp.StatusCode, u.isTrial)
		u.announce(nil, nil)
	}
	return nil
}

// open makes the current stream of conn. The caller holds u.mu.
func (u *upgrade) open(conn io.Writer) *stream {
	s := newStream(u.streams, u.end)
	s.conn = conn
	s.socket = u.socket
	if u.current != nil {
		u.current.retire()
	}
	u.current = s
	u.dropUpgrades()
	u.policy.opened()
	u.announce(s, nil)
	return s
}
