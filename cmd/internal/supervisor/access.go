package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// checkClient checks that the server accepts the gate's token and lease. It changes nothing.
func (s *Supervisor) checkClient(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverPatience)
	defer cancel()
	// The server checks the lease before it finds that this reservation does not exist.
	err := s.Client.Ref(reservation.NewID(), "").Renew(ctx, s.cfg.Visit)
	switch {
	case errors.Is(err, reservation.ErrNotFound):
		return nil
	case asksForTLS(err):
		return errTLSRequired
	case errors.Is(err, reservation.ErrInvalid):
		return fmt.Errorf("--visit %v is above the server's longest lease, MAX_RESERVATION_LEASE: %w", s.cfg.Visit, err)
	case errors.Is(err, reservation.ErrUnauthorized):
		return fmt.Errorf("check %s: %w", s.clientTokenSource(), err)
	case errors.Is(err, reservation.ErrIndeterminate): // it names the address
		return err
	}
	return fmt.Errorf("--ticketing: %w", err)
}

// clientTokenSource names the setting that is in force. Under systemd, the flag's own path is only a copy.
func (s *Supervisor) clientTokenSource() string {
	if s.cfg.ClientTokenFile == "" {
		return "TICKETING_CLIENT_TOKEN"
	}
	return "--client-token-file (/etc/ticketing/gate-client-token with the Debian service)"
}

// adminTokenSource is like clientTokenSource.
func (s *Supervisor) adminTokenSource() string {
	if s.cfg.AdminTokenFile == "" {
		return "TICKETING_ADMIN_TOKEN"
	}
	return "the server's token in --admin-token-file (/etc/ticketing/gate-admin-token with the Debian service)"
}

var errTLSRequired = errors.New("--ticketing: the server responds with HTTP 400, as it does if it requires TLS; " +
	"set TICKETING_TLS to its CA's file or to system-roots, or else check that the address leads to HTTP_BIND")

// asksForTLS recognizes the response of a TLS listener to plain HTTP, which has no error code.
func asksForTLS(err error) bool {
	refusal, ok := errors.AsType[*reservation.Error](err)
	return ok && refusal.Status == http.StatusBadRequest && refusal.Code == ""
}

// checkSemaphore requires that the gate may use the semaphore on its cluster, and that this exists or the flags can create it.
func (s *Supervisor) checkSemaphore(ctx context.Context) error {
	name := s.cfg.Semaphore
	_, err := s.Client.Semaphore(ctx, name)
	isMissing := errors.Is(err, reservation.ErrUnknownSemaphore)
	switch {
	case isMissing && !s.change.NeedsAdmin():
		return fmt.Errorf("there is no semaphore %q; check --semaphore, or give --rate to create it", name)
	case err != nil && !isMissing:
		return fmt.Errorf("semaphore %q: %w", name, err)
	}
	return nil
}

// expectsAdmin is false if the flags neither name nor need an admin listener, so that the default one is a guess.
func (s *Supervisor) expectsAdmin() bool { return s.cfg.Admin != "" || s.change.NeedsAdmin() }

// lacksAdmin reports whether nothing gives this gate access to its cluster's admin listener.
func (s *Supervisor) lacksAdmin() bool {
	return s.cfg.Cluster != "" && s.cfg.Admin == "" && s.cfg.AdminToken == ""
}

// checkChangedControls refuses a change that the gate could never apply. It calls no server, so it also holds in an outage.
func (s *Supervisor) checkChangedControls(now time.Time) error {
	if !s.lacksAdmin() || !s.change.NeedsAdmin() {
		return nil
	}
	changed := s.change.ChangedControls()
	if len(changed) == 0 {
		s.cfg.Warnf("%v, so it cannot apply --rate, --capacity, --open-at or --shuffle; give them to: %s",
			errNoAdminAccess, s.commandFor(s.cfg.Semaphore, "set"))
		return nil
	}
	if s.change.HasOpeningAhead(now) {
		s.cfg.Warnf("if the stored opening has passed, waiters enter as soon as a gate runs; to keep them out, run: %s",
			s.commandFor(s.cfg.Semaphore, "pause"))
	}
	return UsageError{fmt.Errorf("%s is new since the last start, but %w; give it both, or %s",
		strings.Join(changed, " "), errNoAdminAccess, s.adviseSet(changed))}
}

// adviseSet says how an operator applies the changed flags in the gate's place.
func (s *Supervisor) adviseSet(changed []string) string {
	return "start it without --rate, --capacity, --open-at and --shuffle, but first run: " + s.commandFor(s.cfg.Semaphore, "set", changed...)
}

// pauseError is for a start that would admit buyers in spite of a conflict.
func (s *Supervisor) pauseError(door, conflict string, cause error) error {
	return UsageError{fmt.Errorf("%s, and the door cannot be paused: %w; restore the flags, or pause the door until all gates have restarted: %s",
		conflict, cause, s.commandFor(door, "pause"))}
}

// controlsError explains why the flags could not be applied.
func (s *Supervisor) controlsError(err error) error {
	if _, namesCure := errors.AsType[UsageError](err); namesCure {
		return err
	}
	if e, ok := errors.AsType[*reservation.Error](err); ok && errors.Is(err, reservation.ErrInvalid) {
		return UsageError{errors.New(e.Detail)}
	}
	return fmt.Errorf("--rate, --capacity and --open-at need --admin and %s: %w", s.adminTokenSource(), err)
}
