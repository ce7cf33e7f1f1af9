package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"time"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/peerenv"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/settings"
)

const (
	// sendRetry is the pause between two attempts to reach the members.
	sendRetry = 250 * time.Millisecond
	// noticeEvery is how often the command says what it waits for.
	noticeEvery = 10 * time.Second
)

const graceNote = "Nothing is granted until that period ends. If the former leases were shorter, run this with the same credentials:\n" +
	"    ticketing grace SECONDS --peer %s\n"

var errOtherTerms = errors.New("nothing was changed; to raise either, empty all members and recover again")

// destination is what --to and its flags say.
type destination struct {
	peers     []string
	bootstrap peers.Bootstrap // with AutoToken, each attempt sets FirstToken
	wait      time.Duration
}

// sender takes a starting state to the members.
type sender struct {
	destination
	admin peers.Admin
	about peers.Recovery
	state []byte
	sent  bool // a member has asked for the state
}

// recoverTo is Run with --to.
func recoverTo(ctx context.Context, cmd command, out, errs io.Writer) error {
	admin, err := peerenv.Admin(variable, func(warning string) { fmt.Fprintln(errs, "warning:", warning) })
	if err != nil {
		return usagef("%v", err)
	}
	named := cmd.oldDir
	chosen, err := chooseBackup(ctx, named, errs)
	if err != nil {
		return err
	}
	cmd.oldDir, cmd.oldName, cmd.kind = chosen.path, displayName(chosen.path), chosen.kind
	printRow(out, "backup", "%s", cmd.oldName)
	var found *result
	err = withDirectory(ctx, cmd, func(cmd command) (err error) {
		found, err = loadQueue(ctx, cmd, out, errs)
		return err
	})
	if err != nil && chosen.path != named {
		return fmt.Errorf("%w; for an earlier state, name another backup in %s", err, displayName(named))
	}
	if err != nil {
		return err
	}
	printRow(out, "age", "%s", found.age())
	state, err := found.takeState()
	if err != nil {
		return err
	}

	s := sender{destination: *cmd.to, admin: admin, about: found.offer(), state: state}
	formed, err := s.run(ctx, errs)
	if err != nil {
		return err
	}
	return s.report(formed, out)
}

func (r *result) age() string {
	if r.about.LastEntry.IsZero() {
		return "unknown"
	}
	return fmt.Sprintf("%v old, by its last entry", time.Since(r.about.LastEntry).Round(time.Second))
}

func (r *result) offer() peers.Recovery {
	return peers.Recovery{
		Origin:       fmt.Sprintf("%s/%d/%d", r.about.From, r.history.Term, r.history.Index),
		HighestToken: r.about.HighestToken,
		LastEntry:    r.about.LastEntry,
		Format:       r.about.Format,
	}
}

// takeState returns the verified starting state, and frees the table: in a pod, the member is about
// to need that memory.
func (r *result) takeState() ([]byte, error) {
	defer debug.FreeOSMemory()
	var state bytes.Buffer
	if err := r.table.WriteSnapshot(&state); err != nil {
		return nil, err
	}
	r.table = nil
	_, err := locktable.ReadSnapshot(bytes.NewReader(state.Bytes()))
	return state.Bytes(), err
}

// run asks the peers in turn until one has a final answer, or the wait is over and all were asked.
func (s *sender) run(ctx context.Context, errs io.Writer) (peers.Formed, error) {
	end := time.Now().Add(s.wait)
	var said time.Time
	for attempts := 1; ; attempts++ {
		peer := s.peers[(attempts-1)%len(s.peers)]
		formed, err := s.attempt(ctx, peer)
		if err == nil {
			return formed, nil
		}
		err = fmt.Errorf("%s: %w", peer, err)
		switch {
		case ctx.Err() != nil:
		case s.isFinal(err):
			return formed, err
		case time.Now().After(end) && attempts >= len(s.peers):
			return formed, repeatable(err)
		case time.Since(said) >= noticeEvery:
			said = time.Now()
			fmt.Fprintf(errs, "retrying for up to %v: %s\n", max(0, time.Until(end)).Round(time.Second), oneLine(err))
		}
		if !pause.For(sendRetry, ctx.Done()) {
			return formed, repeatable(context.Cause(ctx))
		}
	}
}

func repeatable(err error) error { return fmt.Errorf("%w; it is safe to repeat the command", err) }

func (s *sender) attempt(ctx context.Context, peer string) (peers.Formed, error) {
	bootstrap := s.bootstrap
	if bootstrap.AutoToken {
		first, err := autotoken.At(time.Now())
		if err != nil {
			return peers.Formed{}, err
		}
		bootstrap.FirstToken = first
	}
	formed, sent, err := s.adminAt(peer).Recover(ctx, bootstrap, s.about, s.state)
	s.sent = s.sent || sent
	switch {
	case isRejected(err):
		err = fmt.Errorf("%w; %s", err, peerenv.Advice(s.admin, err))
	case peers.Absent(err):
		err = fmt.Errorf("%w; check that the member runs, and that this is its peer port", err)
	}
	return formed, err
}

// adminAt expects the host of ADVERTISE in the certificate of a peer on loopback, as in its container.
func (s *sender) adminAt(peer string) peers.Admin {
	admin := s.admin
	admin.Peer = peer
	host, _, err := net.SplitHostPort(variable("ADVERTISE"))
	if err == nil && admin.TLS != nil && settings.OnLoopback(peer) {
		admin.TLS = admin.TLS.Clone()
		admin.TLS.ServerName = host
	}
	return admin
}

func isRejected(err error) bool {
	return errors.Is(err, peers.ErrPeerToken) || peers.RejectedCertificate(err)
}

// isFinal reports whether another attempt is pointless.
func (s *sender) isFinal(err error) bool {
	refusal, isRefused := errors.AsType[*peers.Refused](err)
	switch {
	case isRefused:
		return !refusal.Retry
	case isRejected(err):
		return !s.sent // a member that dies during the handshake looks the same
	}
	return errors.Is(err, autotoken.ErrUnsafe)
}

// report fails if an earlier command has chosen less cautious values than this one.
func (s *sender) report(formed peers.Formed, out io.Writer) error {
	terms := fmt.Sprintf("first token %d and a grace period of %v", formed.FirstToken, formed.Grace)
	grace := s.bootstrap.Grace
	isShorter := grace != nil && *grace > uint64(formed.Grace/time.Second)
	isLower := s.bootstrap.FirstToken > formed.FirstToken || (s.bootstrap.AutoToken && !autotoken.Reached(formed.FirstToken))
	if isShorter || isLower {
		return fmt.Errorf("this backup was already recovered with %s, so %w", terms, errOtherTerms)
	}
	fmt.Fprintln(out)
	if !s.sent {
		fmt.Fprintln(out, "This backup was already recovered, and nothing was changed.")
	}
	fmt.Fprintf(out, "Cluster %s is ready. It began with %s.\n", formed.Cluster, terms)
	if formed.Grace > 0 {
		fmt.Fprintf(out, graceNote, input.ShellWord(s.peers[0]))
	}
	fmt.Fprint(out, "Resume each semaphore, and take a new backup. "+openingNote)
	return nil
}
