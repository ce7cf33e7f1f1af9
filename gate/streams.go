package gate

import (
	"errors"
	"net/http"
	"strings"
)

const (
	eventStreamType = "text/event-stream"
	// guestsPattern stands for a pattern in the owner of a guest's stream.
	guestsPattern = -1
)

var errTooManyStreams = errors.New("the gate has too many open streams")

// asksForStream reports whether q opens a WebSocket or an event stream, which last as long as a tab is open. A write that merely
// accepts an event stream may be a payment.
func (q *request) asksForStream() bool {
	header := q.r.Header
	return q.isSafe() && (strings.EqualFold(header.Get("Upgrade"), "websocket") || header.Get("Accept") == eventStreamType)
}

func (q *request) mayBeLongPoll() bool { return q.isSafe() && q.kind() == background && !q.isAsset() }

func isStream(response *http.Response) bool {
	return response.StatusCode == http.StatusSwitchingProtocols || strings.HasPrefix(response.Header.Get("Content-Type"), eventStreamType)
}

// discourageBuffering keeps an nginx with TLS from holding back the events of a stream, unless the shop has said what it wants.
func discourageBuffering(stream *http.Response) {
	const header = "X-Accel-Buffering"
	if stream.StatusCode != http.StatusSwitchingProtocols && stream.Header.Get(header) == "" {
		stream.Header.Set(header, "no")
	}
}

// enterStream takes a share of the streams for q, and reports whether there was one. Its connection then no longer counts against
// Config.MaxConnections, and serves no further request.
func (a *allowances) enterStream(q *request, v verdict) bool {
	_, o := a.ordinary(q, v)
	if v == passGuest {
		o = owner{pattern: guestsPattern, client: q.clientNetwork()}
	}
	share, entered := a.streams.enter(o)
	if !entered {
		return false
	}
	q.share = share
	if conn, ok := q.r.Context().Value(connKey{}).(*clientConn); ok {
		conn.exempt()
	}
	return true
}

// countAsStream moves a request that has turned out to be a stream to the allowance of streams. If that is full, it refuses a read,
// which the client may repeat. A write keeps its share.
func (x *exchange) countAsStream() error {
	allowances, former := &x.entrance.allowances, x.share
	switch {
	case x.countsAsStream():
	case allowances.enterStream(x.request, x.verdict):
		former.release()
	case x.isSafe():
		return errTooManyStreams
	}
	return nil
}

func (q *request) countsAsStream() bool { return q.share.from == &q.entrance.allowances.streams }

// endsConnection reports whether the response is its connection's last. That holds for one which was
// exempted for a stream, and for all of a leaving gate, because a balancer moves no open connection.
func (q *request) endsConnection() bool { return q.countsAsStream() || q.entrance.isLeaving() }

// announceClose tells the client if its connection will not be reused.
func (x *exchange) announceClose(response *http.Response) {
	if x.endsConnection() && response.StatusCode != http.StatusSwitchingProtocols {
		response.Header.Set("Connection", "close")
	}
}

// overloaded refuses a request for which no allowance has room.
func (q *request) overloaded() {
	q.entrance.metrics.overloaded.Inc()
	q.entrance.allowances.refused.Add(1)
	q.tooMany("the gate has too many requests in progress")
}
