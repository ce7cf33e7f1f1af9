package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/client"
)

const lockHelp = `Acquires KEY, runs COMMAND, and releases the lock when COMMAND exits. Up to 16 keys are acquired together, all or none, in
any order and without deadlock.

COMMAND's environment has TICKETING_FENCING_TOKEN (valid for every key), TICKETING_KEYS (all keys, sorted and separated by
spaces) and TICKETING_KEY (the first of them), but not the client token. Pass the fencing token to the protected resource,
which must reject stale tokens.

The lease is renewed while COMMAND runs. With --lease, or if the server cannot renew leases, COMMAND must finish before the
lease expires. --work does not limit COMMAND: it is how much of the lease must be left for COMMAND to start.

COMMAND and its children get SIGTERM when the lease is about to expire and SIGKILL before it does, even if this program is
killed or suspended. They get SIGKILL as soon as a server is found to have lost the lock. Processes that COMMAND leaves
running are terminated before the release.

Processes that leave COMMAND's process group (timeout, setsid) are found only on Linux, by TICKETING_LOCKS in their environment.
To start a daemon that outlives the lock, use env -u TICKETING_LOCKS setsid. Processes started by sudo cannot be terminated.

COMMAND can use the terminal. Ctrl-Z does not suspend it: if the shell prints "Stopped", run fg or bg before the lease expires.
` + keysHelp + `
Otherwise the exit code is COMMAND's: 126 if it cannot be run, 127 if it is not found, 128+N if signal N killed it. After 120,
121, 122 and 124, COMMAND has not run, unless it returned that code itself: see command_exit_code in --json (on standard error).`

func (w *World) lockCommand() *cobra.Command {
	var f keyFlags
	c := &cobra.Command{
		Use:   "lock KEY... [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a lock on one or more keys",
		Long:  lockHelp,

		DisableFlagsInUseLine: true,
		Example: "  ticketing lock nightly-report -- ./report.sh\n" +
			"  ticketing lock seat-12 seat-13 --wait 5 --work 2m -- ./sell.sh 12 13",
		Args: func(c *cobra.Command, args []string) error {
			if keys := c.ArgsLenAtDash(); keys < 1 || keys == len(args) {
				return usage("%s takes KEY -- COMMAND, with one or more keys", c.CommandPath())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			return w.lock(c.Context(), &f, args[:c.ArgsLenAtDash()], args[c.ArgsLenAtDash():])
		},
	}
	f.add(w, c)
	f.addTimes(c)
	c.SetHelpFunc(helpWithUsageFirst)
	return c
}

// helpWithUsageFirst prints the usage, examples and flags after the first paragraph of the description.
func helpWithUsageFirst(c *cobra.Command, _ []string) {
	summary, details, _ := strings.Cut(c.Long, "\n\n")
	fmt.Fprintf(c.OutOrStdout(), "%s\n\n%s\n%s\n", summary, c.UsageString(), details)
}

func (w *World) lock(ctx context.Context, f *keyFlags, keys, command []string) error {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	o := outcome{Key: keys[0], Outcome: "not_run"}
	if len(keys) > 1 {
		o.Keys = keys
	}
	path, err := exec.LookPath(command[0])
	if err != nil { // before the key is taken
		code := exitCannotRun
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			code = exitNoCommand
		}
		return w.report(f, o, exit{err, code})
	}
	b, err := w.connect(f)
	if err != nil {
		return w.report(f, o, err)
	}
	defer b.Close()
	w.warnOfTightLease(f)
	guard, err := startGuard()
	if err != nil {
		return w.report(f, o, exit{fmt.Errorf("cannot start the watchdog process: %w", err), exitCannotRun})
	}
	defer guard.dismiss()
	seclude()
	signals := make(chan os.Signal, 8) // more than a user presses before they are passed on
	signal.Notify(signals, endings...) // until the key is given back: who were ended before would leave it held
	defer signal.Stop(signals)
	waiting, cancel := interruptible(ctx)
	options, done := w.lockOptions(f)
	w.lookForServer(waiting, b)
	ticket, err := b.AcquireAll(waiting, keys, options...)
	cancel()
	done()
	if err != nil {
		return w.report(f, o, err)
	}
	o.Token = ticket.Token()
	code, err := w.runHolding(ticket, guard, signals, time.Duration(f.work), path, command)
	left := ticket.Remaining()
	released := ticket.Release(ctx)
	if errors.Is(err, client.ErrLost) && errors.Is(released, client.ErrSequenceChanged) {
		err = fmt.Errorf("the lock was lost and the command was killed: %w", released)
	}
	if err != nil {
		return w.report(f, o, err)
	}
	own := code
	o.Outcome, o.CommandExitCode = "done", &own
	if code == exitGood && interrupted(signals) {
		code = exitSignal + int(syscall.SIGINT)
	}
	o.ExitCode = code
	if left > 0 && inDoubt(released) {
		return w.report(f, o, exit{fmt.Errorf("the command finished in time, but the lock may stay held until its lease expires: %w", released), code})
	}
	if err := w.report(f, o, released); err != nil || code == exitGood {
		return err
	}
	return exit{nil, code} // COMMAND has said why
}

// interrupted says whether SIGINT came when there was no command any more to pass it on to.
func interrupted(signals chan os.Signal) bool {
	for {
		select {
		case s := <-signals:
			if s == syscall.SIGINT {
				return true
			}
		default:
			return false
		}
	}
}

// inDoubt says whether a release may have failed only because an answer was lost.
func inDoubt(released error) bool {
	if errors.Is(released, client.ErrSequenceChanged) {
		return false
	}
	var e *client.Error
	return errors.Is(released, client.ErrReleaseUnconfirmed) || errors.As(released, &e) && e.Repeated
}

// clearLine has a terminal write the line anew.
const clearLine = "\r\x1b[K"

// lookForServer tells a user at a terminal that there is none, while the wait for it goes on.
func (w *World) lookForServer(ctx context.Context, b *client.Broker) {
	if !isTerminal(w.Errs) {
		return
	}
	soon, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if errors.Is(b.WaitReady(soon), client.ErrNotConnected) {
		fmt.Fprint(w.Errs, clearLine, "waiting: no server can be reached yet")
	}
}

// lockOptions are those of an acquire that holds the key for as long as COMMAND takes, unless a lease was given, and that tells
// a user at a terminal how far the queue is, where the server knows such things. done tidies up what was written there.
func (w *World) lockOptions(f *keyFlags) (options []client.AcquireOption, done func()) {
	done = func() {}
	f.reserve = seconds(reserve(time.Duration(f.work)))
	if !f.given("lease") {
		options = append(options, client.KeepAlive())
	}
	explainGrace := w.graceNotice(f)
	tell := explainGrace
	if isTerminal(w.Errs) {
		tell = func(p client.Position) {
			explainGrace(p)
			fmt.Fprint(w.Errs, clearLine, describePosition(p))
		}
		done = func() { fmt.Fprint(w.Errs, clearLine) }
	}
	options = append(options, client.Progress(tell))
	return f.options(options...), done
}

// report is conclude where standard output belongs to COMMAND.
func (w *World) report(f *keyFlags, o outcome, err error) error {
	beside := *w
	beside.Out = w.Errs
	return beside.conclude(f, o, err)
}

// lookEvery is how often the lease is looked at; far less than what is left of it when a group is killed.
const lookEvery = 50 * time.Millisecond

// leastNotice is the part of a lease that is kept for the end of a group even if the work needs it: SIGKILL must precede the expiry.
const leastNotice = 10 * lookEvery

// reserve is how much of a lease is kept for the end of a group.
func reserve(work time.Duration) time.Duration { return min(5*time.Second, max(work/4, time.Second)) }

// warnOfTightLease says when the work fits the lease, but not together with the time that ending the command takes.
func (w *World) warnOfTightLease(f *keyFlags) {
	if f.json || !f.given("lease") || !f.given("work") {
		return
	}
	lease := time.Duration(f.lease)
	ask, _ := deadlines(time.Duration(f.work), lease)
	if lease-ask < time.Duration(f.work) {
		w.warnf("the command is terminated %v before its lease ends, and so may get less than --work %v; give a longer --lease",
			ask.Round(time.Millisecond), &f.work)
	}
}

// deadlines says when a group is ended: with how much of the lease left it is asked, and with how much killed.
func deadlines(work, left time.Duration) (ask, kill time.Duration) {
	spare := max(left-work, leastNotice)
	ask = min(reserve(work), left/3, spare)
	return ask, ask / 2
}

// runHolding runs command until it ends or its time is over, and returns its exit code. Nothing of it runs any more then. What comes
// as signals is passed on to it.
func (w *World) runHolding(ticket *client.Ticket, guard *guard, signals chan os.Signal, work time.Duration, path string, command []string) (code int, err error) {
	ask, kill := deadlines(work, ticket.Remaining())
	cmd := &exec.Cmd{Path: path, Args: command, Stdin: w.In, Stdout: w.Out, Stderr: w.Errs, Env: w.commandEnv(ticket, guard.mark)}
	signal.Notify(signals, passedOn...)
	signal.Notify(signals, syscall.SIGTTIN)
	// This process can be stopped just after the command has started. The guard then finds the command by its mark.
	guard.watch(0, ticket.Remaining()-kill)
	group, err := startGroup(cmd, guard.mark)
	if err != nil {
		return 0, exit{err, exitCannotRun}
	}
	guard.watch(group.id, ticket.Remaining()-kill)
	ended := make(chan error, 1)
	go func() { // ends with the command, which is killed at the latest
		var err error
		code, err = group.wait(cmd)
		ended <- err
	}()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	asked, told := false, time.Now()
	for {
		select {
		case err := <-ended:
			group.clear()
			byGuard := code == exitSignal+int(syscall.SIGKILL) && ticket.Remaining() <= kill // where this process was not run in time
			if asked || byGuard {
				return 0, fmt.Errorf("%q: %w, so the command was terminated; check the server and whether someone released the key, "+
					"or allow more time with --work or --lease",
					strings.Join(ticket.Keys(), " "), client.ErrLost)
			}
			return code, err
		case s := <-signals:
			if s == syscall.SIGTTIN {
				group.yield()
			} else {
				group.signal(s.(syscall.Signal))
			}
		case group.stopped = <-group.stops:
			group.resume()
		case <-look.C:
			if time.Since(told) >= time.Second { // the lease may have begun anew
				guard.watch(group.id, ticket.Remaining()-kill)
				told = time.Now()
			}
			switch left := ticket.Remaining(); {
			case left <= kill:
				group.end(syscall.SIGKILL)
				asked = true
			case left <= ask && !asked:
				group.end(syscall.SIGTERM)
				asked = true
			}
			group.resume()
		}
	}
}

// secrets are settings that COMMAND does not get, in upper case.
var secrets = []string{"TICKETING_CLIENT_TOKEN", "TICKETING_ADMIN_TOKEN", "PEER_TOKEN", "TICKETING_PEER_TOKEN",
	"CLIENT_TOKENS", "TICKETING_CLIENT_TOKENS", "ADMIN_TOKEN"}

// markName is a variable with the marks of all commands that a process belongs to: ticketing lock may run another one.
const markName = "TICKETING_LOCKS"

// newMark is unlike all others, and names the process group of this program at its end.
func newMark() string { return fmt.Sprintf(" %s/%d", rand.Text(), syscall.Getpgrp()) }

// commandEnv is this program's environment without its secrets, and with the key, its token and the mark.
func (w *World) commandEnv(ticket *client.Ticket, mark string) []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.ContainsFunc(secrets, func(secret string) bool { return strings.EqualFold(name, secret) })
	})
	return append(env, "TICKETING_KEY="+ticket.Key(), "TICKETING_FENCING_TOKEN="+strconv.FormatUint(ticket.Token(), 10),
		"TICKETING_KEYS="+strings.Join(ticket.Keys(), " "), markName+"="+os.Getenv(markName)+mark)
}
