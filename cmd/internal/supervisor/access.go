package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"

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

// controlsError explains why the flags could not be applied.
func (s *Supervisor) controlsError(err error) error {
	if e, ok := errors.AsType[*reservation.Error](err); ok && errors.Is(err, reservation.ErrInvalid) {
		return UsageError{errors.New(e.Detail)}
	}
	return fmt.Errorf("--rate, --capacity and --open-at need --admin and %s: %w", s.adminTokenSource(), err)
}
