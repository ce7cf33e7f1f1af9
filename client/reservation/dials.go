package reservation

import (
	"context"
	"fmt"
	"net/http/httptrace"
	"sync"
	"time"
)

const (
	// maxDials bounds the holds with Request.MaxWait that wait for a connection. The dials of a crowd would otherwise use up the
	// processors before the first refusal arrives.
	maxDials = 16
	// maxDialTurn is how long a dial counts. A longer one waits for the network, and not for a processor.
	maxDialTurn = 25 * time.Millisecond
)

var errNoTurn = fmt.Errorf("%w: earlier calls are still connecting", ErrIndeterminate)

// dialTurns has an element for each hold that waits for a connection. Those that find it full follow in FIFO order.
type dialTurns chan struct{}

// take waits for a turn, which lasts until a request with the returned context has a connection. The caller must also call end.
func (turns dialTurns) take(ctx context.Context) (_ context.Context, end func(), _ error) {
	select {
	case turns <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, fmt.Errorf("%w: %w", errNoTurn, ctx.Err())
	}
	giveBack := sync.OnceFunc(func() { <-turns })
	limit := time.AfterFunc(maxDialTurn, giveBack)
	end = func() {
		limit.Stop()
		giveBack()
	}
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { end() }}
	return httptrace.WithClientTrace(ctx, trace), end, nil
}
