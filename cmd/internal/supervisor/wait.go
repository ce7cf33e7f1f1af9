package supervisor

import (
	"context"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// predecessorPatience is how long a starting gate waits for an earlier one to free a port or the data directory.
	predecessorPatience = 3 * time.Second
	predecessorPoll     = 100 * time.Millisecond
)

// AwaitPredecessor calls try until it reports true, for as long as a stopping gate may need to free its ports and data directory.
func AwaitPredecessor(ctx context.Context, try func() bool) {
	ctx, cancel := context.WithTimeout(ctx, predecessorPatience)
	defer cancel()
	for !try() {
		if !pause.For(predecessorPoll, ctx.Done()) {
			return
		}
	}
}
