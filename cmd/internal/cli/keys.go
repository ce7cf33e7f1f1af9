package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	defaultServer = "127.0.0.1:5225"
	defaultWait   = 10 * time.Second
	defaultWork   = time.Minute
	longestLease  = 250 * time.Second // PROTOCOL.md section 2
	connectLimit  = 5 * time.Second   // of a release, before it is sent
)

const keysHelp = `
Servers come from --servers or TICKETING_ADDR (default ` + defaultServer + `). The client token comes from --client-token-file or
TICKETING_CLIENT_TOKEN, never from the command line, which other users can read. Durations are seconds, or have units: 1m30s.

Exit codes: 120 busy, 121 indeterminate (the lock may or may not be held), 122 not connected, 123 lock lost, 124 timed out.`

// keyFlags are those of all commands that take or give back a key.
type keyFlags struct {
	servers, tokenFile, tls string
	json, strict, noFollow  bool
	wait, lease, work       seconds
	reserve                 seconds // of a lease that is not given: more than wait and work
	given                   func(flag string) bool
	tokenless               bool // neither a flag nor the environment has a client token
}

// seconds is a flag of a duration that may be a bare number.
type seconds time.Duration

func (s *seconds) String() string { return time.Duration(*s).String() }

// Type is what help calls the value.
func (s *seconds) Type() string { return "duration" }

// Set reads 90, 1.5 or 1m30s.
func (s *seconds) Set(text string) error {
	if d, ok := input.Duration(input.Value(text), time.Second); ok {
		*s = seconds(d)
		return nil
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("%q is not a duration; use seconds, or units as in 1m30s", text)
	}
	*s = seconds(d)
	return nil
}

// roundUp makes whole seconds of it, as the client does.
func (s *seconds) roundUp() {
	if part := time.Duration(*s) % time.Second; part > 0 {
		*s += seconds(time.Second - part)
	}
}

func (f *keyFlags) add(w *World, c *cobra.Command) {
	c.GroupID, c.ValidArgsFunction = "keys", w.completeKey
	set := c.Flags()
	set.StringVar(&f.servers, "servers", "", "server addresses, `host:port,...`; any member of a cluster leads to the leader")
	set.StringVar(&f.tokenFile, "client-token-file", "", "`file` with the client token")
	set.StringVar(&f.tls, "tls", "", "off, system-roots, the `file` of a CA, or insecure-skip-verify for tests (or TICKETING_TLS)")
	set.BoolVar(&f.json, "json", false, "print the outcome as JSON")
	set.BoolVar(&f.strict, "strict", false, "use only the base protocol: no renewal, key sets or restart detection")
	set.BoolVar(&f.noFollow, "no-follow", false, "connect only to --servers, not to the address that the leader advertises")
}

// addTimes adds what an acquire takes.
func (f *keyFlags) addTimes(c *cobra.Command) {
	f.wait, f.work, f.given = seconds(defaultWait), seconds(defaultWork), c.Flags().Changed
	c.Flags().Var(&f.wait, "wait", "how long to wait for the lock; 0 tries once")
	c.Flags().Var(&f.work, "work", "time that the work needs; with only --lease, what remains of it after --wait")
	c.Flags().Var(&f.lease, "lease", "maximum time to hold the lock (default enough for wait and work)")
	c.Flags().Lookup("lease").DefValue = ""
}

// options are those of an acquire. On a strict server the lease counts from the start of the wait, so it must span both.
func (f *keyFlags) options(more ...client.AcquireOption) []client.AcquireOption {
	onTheWay := seconds(max(time.Duration(f.wait), time.Second)) // an attempt without queueing takes its time too
	switch {
	case !f.given("lease"):
		f.lease = min(seconds(longestLease), onTheWay+f.work+f.reserve)
		f.lease.roundUp()
	case !f.given("work"):
		f.work = min(f.work, max(0, f.lease-onTheWay))
	}
	return append(more, client.Wait(time.Duration(f.wait)), client.Lease(time.Duration(f.lease)), client.Work(time.Duration(f.work)))
}

// connect makes a broker from flags and environment.
func (w *World) connect(f *keyFlags) (*client.Broker, error) {
	for _, d := range []*seconds{&f.wait, &f.lease} {
		d.roundUp() // before they are compared
	}
	if f.given != nil && f.given("work") { // it takes an acquire a moment to come back
		if f.lease > 0 && f.work >= f.lease {
			return nil, usage("--work %v does not fit into --lease %v: give a shorter --work, or a longer --lease", &f.work, &f.lease)
		}
		if f.work >= seconds(longestLease) {
			return nil, usage("--work %v: it must be below %v; for longer commands use ticketing lock without --work, which renews the lease",
				&f.work, longestLease)
		}
	}
	secret, err := w.clientToken(f)
	if err != nil {
		return nil, usage("--client-token-file: %w", err)
	}
	f.tokenless = secret == ""
	quiet := slog.New(slog.DiscardHandler) // errors say what there is to say
	if !f.json {
		quiet = slog.New(listWarnings{slog.DiscardHandler, w})
	}
	options := []client.Option{
		client.Token(secret), client.TLS(cmp.Or(f.tls, w.setting("TICKETING_TLS"))), client.Logger(quiet), client.FollowLeader(!f.noFollow),
	}
	if f.strict {
		options = append(options, client.Strict())
	}
	b, err := client.Open(cmp.Or(f.servers, w.setting("TICKETING_ADDR"), defaultServer), options...)
	if err != nil {
		return nil, exit{err, exitUsage}
	}
	return b, nil
}

// clientToken returns the client token. An empty file means none, which an open server accepts.
func (w *World) clientToken(f *keyFlags) (string, error) {
	if f.tokenFile == "" {
		return w.setting("TICKETING_CLIENT_TOKEN"), nil
	}
	token, warning, err := input.ReadToken(input.Path(f.tokenFile))
	if err != nil && isBlank(input.Path(f.tokenFile)) {
		return "", nil
	}
	if warning != "" && !f.json {
		fmt.Fprintln(w.Errs, "ticketing: warning:", warning)
	}
	return token, err
}

// isBlank reports whether a file has no text. A pipe does not count: it is blank once it has been read.
func isBlank(path string) bool {
	if info, err := os.Stat(path); err != nil || info.Mode()&os.ModeNamedPipe != 0 {
		return false
	}
	lines, err := input.ReadLines(path)
	return err == nil && len(lines) == 0
}

// outcomes are the words and exit codes for what the client says, in the order in which they are looked for.
var outcomes = []struct {
	kind error
	name string
	code int
}{
	{client.ErrForbidden, "forbidden", exitUsage}, {client.ErrInvalidInput, "invalid_input", exitUsage}, {client.ErrUnsupportedDuration, "unsupported_duration", exitUsage},
	{client.ErrIndeterminate, "indeterminate", exitIndeterminate}, {client.ErrReleaseUnconfirmed, "unconfirmed", exitIndeterminate},
	{client.ErrCanceled, "canceled", exitSignal + int(syscall.SIGINT)}, // also during an outage
	{client.ErrAuthFailed, "auth_failed", exitNotConnected}, {client.ErrNotConnected, "not_connected", exitNotConnected},
	{client.ErrTimeout, "timed_out", exitTimedOut}, {client.ErrBusy, "busy", exitBusy},
	{client.ErrNotHeld, "lost", exitLost}, {client.ErrLost, "lost", exitLost},
	{client.ErrInsufficientLease, "insufficient_lease", exitTimedOut},
}

// outcome is what --json prints.
type outcome struct {
	Key       string   `json:"key"`
	Keys      []string `json:"keys,omitempty"` // of ticketing lock with several; Key is the first
	Outcome   string   `json:"outcome"`        // held, released, done, or why not
	Token     uint64   `json:"token,omitempty"`
	Remaining float64  `json:"remaining_seconds,omitempty"` // of the lease
	ExitCode  int      `json:"exit_code"`                   // of this program
	Error     string   `json:"error,omitempty"`
	// CommandExitCode is of the command of ticketing lock, if that has ended by itself.
	CommandExitCode *int `json:"command_exit_code,omitempty"`
}

// isTaken reports whether a server has responded to an acquire that the key is not free.
func isTaken(e *client.Error) bool {
	return errors.Is(e.Kind, client.ErrTimeout) && e.Addr != "" && e.Cause == nil
}

// takenError words the timeout of an acquire that did not wait.
type takenError struct{ timeout *client.Error }

func (e takenError) Unwrap() error { return e.timeout }

func (e takenError) Error() string {
	return fmt.Sprintf("acquire %q: the key is held by another client, or others are waiting for it; to wait too, use --wait SECONDS",
		e.timeout.Key)
}

// conclude gives an error of the client its exit code, and prints o where JSON is wanted, which then says everything.
func (w *World) conclude(f *keyFlags, o outcome, err error) error {
	if f.tokenless && errors.Is(err, client.ErrAuthFailed) {
		why := "no client token was given; set TICKETING_CLIENT_TOKEN or --client-token-file"
		if f.tokenFile != "" {
			why = f.tokenFile + " is empty"
		}
		err = fmt.Errorf("%w; %s", err, why)
	}
	if failed, ok := errors.AsType[*client.Error](err); ok && f.wait == 0 && isTaken(failed) {
		err = takenError{failed}
	}
	if err != nil {
		e := exit{err, exitBad}
		if !errors.As(err, &e) {
			for _, known := range outcomes {
				if errors.Is(err, known.kind) {
					e.code, o.Outcome = known.code, known.name
					break
				}
			}
			var by ended
			if errors.Is(err, client.ErrCanceled) && errors.As(err, &by) {
				e.code = exitSignal + int(by.Signal)
			}
		}
		o.ExitCode, o.Error, err = e.code, oneLine(err), e
	}
	if !f.json {
		return err
	}
	if err := json.NewEncoder(w.Out).Encode(o); err != nil {
		return err
	}
	if o.ExitCode != exitGood {
		return exit{nil, o.ExitCode}
	}
	return nil
}

// endings are the signals by which the user or the system wants a program to end.
var endings = heeded(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)

// heeded leaves out the signals that this program was started to ignore, as nohup does: signal.Notify would have them arrive
// again. It must run before that, so before main. SIGTERM always stays.
func heeded(all ...os.Signal) []os.Signal { return slices.DeleteFunc(all, signal.Ignored) }

// ended is why a context is over: this program is to end by that signal.
type ended struct{ syscall.Signal }

func (e ended) Error() string { return e.String() }

// interruptible ends a context when the program is to end.
func interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 1) // the first one counts
	signal.Notify(signals, endings...)
	go func() { // ends with ctx
		select {
		case s := <-signals:
			cancel(ended{s.(syscall.Signal)})
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		cancel(nil)
	}
}

func (w *World) acquireCommand() *cobra.Command {
	var f keyFlags
	c := &cobra.Command{
		Use: "acquire KEY", Args: exactly("KEY"),
		Short: "Acquire a lock, print its fencing token, and leave it held",
		Long: "Acquires KEY, prints its fencing token, and leaves the lock held until the lease expires or it is released with\n" +
			"ticketing release KEY TOKEN. If a single command does the work, ticketing lock is safer.\n" + keysHelp,
		RunE: func(c *cobra.Command, args []string) error {
			o := outcome{Key: args[0], Outcome: "invalid_input"}
			b, err := w.connect(&f)
			if err != nil {
				return w.conclude(&f, o, err)
			}
			defer b.Close()
			ctx, cancel := interruptible(c.Context())
			defer cancel()
			ticket, err := b.Acquire(ctx, args[0], f.options(client.Progress(w.graceNotice(&f)))...)
			if err != nil {
				return w.conclude(&f, o, err)
			}
			o.Outcome, o.Token, o.Remaining = "held", ticket.Token(), ticket.Remaining().Seconds()
			signal.Ignore(syscall.SIGPIPE) // so that an output that is closed is an error, as one that is full
			if err = w.conclude(&f, o, nil); err == nil && !f.json {
				_, err = fmt.Fprintln(w.Out, o.Token)
			}
			if err != nil { // nobody could give the key back
				return errors.Join(fmt.Errorf("cannot print the fencing token, so the lock is released: %w", err), ticket.Release(ctx))
			}
			ticket.Leave()
			return nil
		},
	}
	f.add(w, c)
	f.addTimes(c)
	return c
}

func (w *World) releaseCommand() *cobra.Command {
	var f keyFlags
	c := &cobra.Command{
		Use: "release KEY TOKEN", Args: exactly("KEY", "TOKEN"),
		Short: "Release a lock by its fencing token",
		Long: "Releases KEY, given the TOKEN that ticketing acquire printed.\n" +
			"To release another client's lock, see ticketing release --force --help.\n" + keysHelp,
		RunE: func(c *cobra.Command, args []string) error {
			o := outcome{Key: args[0], Outcome: "invalid_input"}
			token, ok := input.Count(args[1])
			if !ok {
				return w.conclude(&f, o, usage("token %q: want the number that ticketing acquire printed", args[1]))
			}
			b, err := w.connect(&f)
			if err != nil {
				return w.conclude(&f, o, err)
			}
			defer b.Close()
			ready, cancel := context.WithTimeout(c.Context(), connectLimit)
			defer cancel()
			if err := b.WaitReady(ready); err != nil { // a release that is not sent is not in doubt
				return w.conclude(&f, o, fmt.Errorf("nothing was released: %w", err))
			}
			o.Outcome, o.Token = "released", token
			err = b.Release(c.Context(), args[0], token)
			if errors.Is(err, client.ErrNotHeld) && inDoubt(err) {
				err = fmt.Errorf("%w: %w; it was sent more than once, and an earlier copy may have freed the key", client.ErrReleaseUnconfirmed, err)
			}
			return w.conclude(&f, o, err)
		},
	}
	f.add(w, c)
	return c
}
