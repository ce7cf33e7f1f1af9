// Package cli is the command line ticketing: it takes keys for scripts and commands, and forms and changes clusters. It
// decides which command runs, what it prints, and the exit code; it refuses to know how a key is taken (package client) and
// how members answer (package peers). Everything runs on the goroutine that calls Run, but for what is said elsewhere.
package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/cmd/internal/flaghelp"
	"github.com/ticketing-go/ticketing/cmd/internal/operator"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// Exit codes. Those of lock, acquire and release are out of the way of the codes that most commands use; 124 is also that of timeout.
const (
	exitGood  = 0
	exitBad   = 1 // asked and refused, or nobody answered
	exitUsage = 2 // a bad flag, argument or setting

	exitBusy          = 120 // the server has refused for load
	exitIndeterminate = 121 // nobody can know whether the key is held
	exitNotConnected  = 122 // no server could be reached, or none takes the client token
	exitLost          = 123 // the key is not held any more
	exitTimedOut      = 124 // the wait is over
	exitCannotRun     = 126 // the command cannot be run; 127: it is not there; 128 and more: ended by that signal
	exitNoCommand     = 127
	exitSignal        = 128
)

// World is a command's surroundings.
type World struct {
	Environ   func(string) (string, bool)
	In        io.Reader
	Out, Errs io.Writer
}

// exit is an error with the exit code that it ends the program with.
type exit struct {
	error
	code int
}

func (e exit) Unwrap() error { return e.error }

// usage marks what is wrong with the command line itself.
func usage(format string, args ...any) error { return exit{fmt.Errorf(format, args...), exitUsage} }

// Run carries out the command that args name, and returns the exit code. The end of ctx ends it early. What an interrupt has ended
// does not return: the program ends by SIGINT, so that a shell script that runs it in a loop ends too.
func Run(ctx context.Context, w *World, args []string) int {
	started := false
	root := w.root(byForce(args))
	root.PersistentPreRun = func(*cobra.Command, []string) { started = true }
	root.SetFlagErrorFunc(flagErrors(args))
	normalized := operator.Normalize(root, args)
	root.SetArgs(normalized)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		plainFlags(root)
	}
	err := root.ExecuteContext(ctx)
	var e exit
	switch {
	case err == nil:
		return exitGood
	case !errors.As(err, &e):
		e = exit{err, exitBad}
		if !started || errors.Is(err, operator.ErrUsage) { // the command line could not be read
			e.code = exitUsage
		}
	}
	if e.error != nil { // else everything is said
		w.complain(normalized, oneLine(err), e.code)
	}
	if e.code == exitSignal+int(syscall.SIGINT) && !signal.Ignored(syscall.SIGINT) && syscall.Getpid() != 1 { // whom no signal ends
		signal.Reset(syscall.SIGINT)
		syscall.Kill(syscall.Getpid(), syscall.SIGINT)
		time.Sleep(time.Second) // another thread may get it, in a moment
	}
	return e.code
}

// complain says what went wrong, as JSON where that is wanted.
func (w *World) complain(args []string, why string, code int) {
	if end := slices.Index(args, "--"); end >= 0 { // behind it are words of others
		args = args[:end]
	}
	if !slices.Contains(args, "--json") && !slices.Contains(args, "--json=true") {
		fmt.Fprintln(w.Errs, "ticketing:", why)
		return
	}
	_ = json.NewEncoder(w.Errs).Encode(struct { // there is nobody else to tell
		ExitCode int    `json:"exit_code"`
		Error    string `json:"error"`
	}{code, why})
}

// oneLine makes one line of errors that were joined.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// root is the whole tree of commands. forced selects the release command of operators.
func (w *World) root(forced bool) *cobra.Command {
	version, commit := settings.Version()
	root := &cobra.Command{
		Use:           "ticketing",
		Version:       strings.TrimSpace(version + " " + commit + " " + runtime.Version()),
		Short:         "Put a waiting room in front of a shop, acquire distributed locks, and administer Ticketing servers",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          unknown,
		RunE: func(c *cobra.Command, _ []string) error {
			_ = c.Help() // to standard output: there is nobody to tell
			return exit{nil, exitUsage}
		},
	}
	root.SuggestionsMinimumDistance = maxTypos
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n") // as ticketingd has it
	root.SetFlagErrorFunc(flagErrors(nil))
	flaghelp.Install(root)
	root.SetIn(w.In)
	root.SetOut(w.Out)
	root.SetErr(w.Errs)
	root.AddGroup(&cobra.Group{ID: "room", Title: "Waiting room:"})
	root.AddGroup(&cobra.Group{ID: "keys", Title: "Locks:"}, &cobra.Group{ID: "sale", Title: "Monitoring and control:"},
		&cobra.Group{ID: "cluster", Title: "Servers:"}, &cobra.Group{ID: "load", Title: "Load and fault testing:"})
	root.AddCommand(w.saleCommands(forced)...)
	root.AddCommand(w.gateCommand())
	root.AddCommand(w.lockCommand(), guardCommandOf(w), w.acquireCommand())
	root.AddCommand(w.initCommand(), w.membersCommand(), w.graceCommand())
	root.AddCommand(w.drillCommand(), w.benchCommand())
	return root
}

// Tree is the tree of commands, for documentation.
func Tree() *cobra.Command {
	return (&World{Environ: func(string) (string, bool) { return "", false }}).root(false)
}

// exactly is for commands that take these words.
func exactly(words ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != len(words) {
			return usage("%s takes %s; %d given", c.CommandPath(), strings.Join(words, " and "), len(args))
		}
		return nil
	}
}

func (w *World) setting(name string) string { return settings.Variable(w.Environ, name) }
