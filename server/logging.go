package server

import (
	"io"
	"log/slog"

	"github.com/ticketing-go/ticketing/internal/logqueue"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// NewLog makes the daemon's log, in the form and from the level that the settings say. Every line names the node.
func NewLog(s *settings.Settings, w io.Writer) *slog.Logger {
	opts := &slog.HandlerOptions{Level: s.LogLevel}
	var h slog.Handler = slog.NewTextHandler(w, opts)
	if s.LogJSON {
		h = slog.NewJSONHandler(w, opts)
	}
	return slog.New(h).With("node", s.NodeName)
}

// OpenLog is NewLog for a w that may block: whoever logs never waits for it. Lines that find no room are lost, and told of
// with one line as soon as w takes lines again. end, to be called once, waits a moment for what has been logged before and
// says whether w has taken it all; what is logged afterwards is lost.
func OpenLog(s *settings.Settings, w io.Writer) (log *slog.Logger, end func() bool) {
	queue := logqueue.New(w, NewLog(s, w))
	return NewLog(s, queue), queue.End
}
