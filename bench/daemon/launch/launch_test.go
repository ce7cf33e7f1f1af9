package launch

import (
	"errors"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

func TestAServerThatExitsIsReportedWithItsLog(t *testing.T) {
	_, err := Server(t.Context(), func(int) (daemon.Options, error) {
		return daemon.Options{Bin: "sh", Args: []string{"-c", "echo no such setting; exit 1"}}, nil
	})
	if !errors.Is(err, daemon.ErrExited) || !strings.Contains(err.Error(), "no such setting") {
		t.Fatalf("got %v, want the exit and the log", err)
	}
}
