package cli

import (
	"context"
	"log/slog"
)

// outdatedList is a client's log that shows only the warning of an outdated list, which it knows by the key "members".
type outdatedList struct {
	slog.Handler
	world *World
}

// Enabled is true for warnings.
func (outdatedList) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle prints the warning in the terms of the command line.
func (o outdatedList) Handle(_ context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if attr.Key == "members" {
			o.world.warnf("the list of servers is outdated; set --servers or TICKETING_ADDR to the members, %q", attr.Value.String())
		}
	}
	return nil
}
