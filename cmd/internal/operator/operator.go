// Package operator has the commands with which somebody sees what goes on in a sale, frees a key that is stuck, and proves who held
// what: top, keys, key, release --force, watch, audit and status. It decides what they print; it refuses to know how the server finds it
// out, and asks the admin pages as anybody could. A command runs on the goroutine that executes it.
package operator

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/settings"
)

const (
	adminDefault = "127.0.0.1:5280" // the port of BIND's default plus 55
	adminTimeout = 5 * time.Second
	adminMax     = 4 << 20 // bytes of an answer, but for those of a watch: 1000 keys in which JSON escapes every byte are 1.1 MB
)

// World is a command's surroundings.
type World struct {
	Environ   func(string) (string, bool)
	In        io.Reader
	Out, Errs io.Writer
	// Trust is how to trust nodes whose admin pages speak TLS; nil, or a nil Config: by the system's authorities.
	Trust func() (*tls.Config, error)
}

// ErrUsage marks what is wrong with the command line itself: exit code 2, where all else is 1.
var ErrUsage = errors.New("usage")

func usage(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUsage, fmt.Sprintf(format, args...))
}

// Commands returns the top-level commands.
func Commands(w *World) []*Command {
	return []*Command{w.topCommand(), w.keysCommand(), w.keyCommand(), w.releaseCommand(), w.watchCommand(), w.auditCommand(), w.statusCommand()}
}

// Run carries out the command that args name. known is false if it is none of these. The end of ctx ends it early.
func Run(ctx context.Context, w *World, args []string) (known bool, err error) {
	for _, c := range slices.Concat(Commands(w), SemaphoreCommands(w), ReservationCommands(w)) {
		if name := strings.Fields(c.name); len(args) >= len(name) && slices.Equal(name, args[:len(name)]) {
			return true, c.execute(ctx, w, args[len(name):])
		}
	}
	return false, nil
}

// untilInterrupted is for commands that go on until then. Others are ended by the signal itself: also those that read a terminal or a
// file, and so would not see the end of a context.
func untilInterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, interrupts...)
}

// interrupts leave out what this program was started to ignore, as nohup does: that is known only before the first NotifyContext.
var interrupts = slices.DeleteFunc([]os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}, signal.Ignored)

func (w *World) setting(name string) string { return settings.Variable(w.Environ, name) }
