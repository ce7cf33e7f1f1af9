package gate

import (
	"context"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/internal/connlimit"
)

// fileLimitPoll is how often the gate checks whether it has run out of connections.
const fileLimitPoll = time.Second

// watchFileLimit tells the operator if the open file limit has lowered MaxConnections, until ctx
// ends. Most shells allow less than the default needs, so that is a warning only once it is reached.
func (g *Gate) watchFileLimit(ctx context.Context, room *connlimit.Listener) {
	limits := []any{"max_connections", g.cfg.MaxConnections, "wanted", g.cfg.wantedConnections}
	switch g.cfg.wantedConnections {
	case g.cfg.MaxConnections:
		return
	case DefaultMaxConnections:
		g.cfg.Log.Info("the open file limit (ulimit -n) sets the number of connections", limits...)
	default:
		g.cfg.Log.Warn("the open file limit is too low for --max-connections; raise ulimit -n or LimitNOFILE", limits...)
	}

	faults := pace.NewLog(g.cfg.Log, g.cfg.Now)
	var seen uint64
	pace.Every(ctx, fileLimitPoll, func(context.Context) {
		overflows := room.Overflows() + g.allowances.refused.Load()
		if overflows > seen {
			faults.Warn("the open file limit leaves too few connections for this load; raise ulimit -n or LimitNOFILE", limits...)
		}
		seen = overflows
	})
}
