package cli

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client"
)

func TestTheDeclaredWorkFitsBeforeSIGTERM(t *testing.T) {
	for _, c := range []struct{ work, left, ask time.Duration }{ // in milliseconds
		{60_000, 75_000, 5000},
		{8000, 10_000, 2000},
		{9000, 9990, 990},
		{100_000, 101_000, 1000},
		{9000, 9100, 500}, // SIGKILL must still precede the expiry
		{0, 900, 300},
	} {
		ask, kill := deadlines(c.work*time.Millisecond, c.left*time.Millisecond)
		if ask != c.ask*time.Millisecond || kill != ask/2 {
			t.Errorf("%d ms of work, %d ms left: SIGTERM with %v left and SIGKILL with %v, want %d ms and half of it", c.work, c.left, ask, kill, c.ask)
		}
	}
}

func TestAnInterruptDuringAnOutageIsACancellation(t *testing.T) {
	var out strings.Builder
	world := World{Out: &out}
	err := &client.Error{Kind: client.ErrCanceled, Cause: fmt.Errorf("%w: %w", ended{syscall.SIGTERM}, client.ErrNotConnected)}
	_ = world.conclude(&keyFlags{json: true}, outcome{}, err)
	if want := `"outcome":"canceled","exit_code":143`; !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want %s", &out, want)
	}
}
