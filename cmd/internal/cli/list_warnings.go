package cli

import (
	"context"
	"log/slog"
)

// listWarnings is a client's log that shows only the warnings about its list of servers. It knows them by their log keys, which do
// not change between releases.
type listWarnings struct {
	slog.Handler
	world *World
}

// Enabled is true for warnings.
func (listWarnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle prints a warning in the terms of the command line.
func (l listWarnings) Handle(_ context.Context, record slog.Record) error {
	values := map[string]string{}
	for attr := range record.Attrs {
		values[attr.Key] = attr.Value.String()
	}
	switch {
	case values["members"] != "":
		l.world.warnf("the list of servers is outdated; set --servers or TICKETING_ADDR to the members, %q", values["members"])
	case values["sequence"] != "":
		l.world.warnf("%q now leads to another cluster, whose tokens may be lower", values["addr"])
	}
	return nil
}
