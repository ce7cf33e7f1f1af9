package supervisor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/child"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Check returns the error that New or Start would, as far as it can tell without a change to a file
// or a semaphore. It binds no port, and another gate may be running on the data directory. The
// result stands in for Supervisor.CookieSecrets.
func Check(ctx context.Context, cfg Config) (cookieSecrets []string, err error) {
	s := &Supervisor{cfg: cfg}
	if err := s.inspectDir(); err != nil {
		return nil, UsageError{dirError(err)}
	}
	s.compareFlags()
	secrets, err := s.peekSecret(cfg.CookieSecrets, gatedir.SecretFile)
	if err := errors.Join(err, cfg.checkControls()); err != nil {
		return nil, UsageError{err}
	}
	s.CookieSecrets = gatedir.SplitSecrets(secrets)
	if cfg.Cluster == "" {
		err = s.checkOwn(ctx)
		s.previewOwn(ctx)
	} else {
		err = s.checkCluster(ctx)
	}
	return s.CookieSecrets, err
}

// inspectDir is openDir without its writes.
func (s *Supervisor) inspectDir() error {
	if s.cfg.DataDir == "" {
		return s.cfg.requireSharedSecret()
	}
	dir, err := gatedir.Find(s.cfg.DataDir)
	if err != nil {
		return err
	}
	s.dir = &dir
	s.state, _ = dir.ReadState() // a start only warns of a damaged state
	return s.checkDir(dir)
}

// peekSecret is secret without storing a new one.
func (s *Supervisor) peekSecret(given, name string) (string, error) {
	if given != "" || s.dir == nil {
		return cmp.Or(given, rand.Text()), nil
	}
	secret, _, err := input.ReadToken(filepath.Join(s.dir.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		secret, err = rand.Text(), s.dir.CheckWritable()
	}
	if err != nil {
		return "", dirError(err)
	}
	return secret, nil
}

// checkControls rejects the flags that a start leaves to the server.
func (cfg *Config) checkControls() error {
	name, capacity := cfg.Semaphore, cfg.Controls.Capacity
	switch {
	case name == "", len(name) > locktable.MaxSemaphoreNameBytes, !utf8.ValidString(name), strings.ContainsAny(name, " \n"):
		return fmt.Errorf("--semaphore must be 1 to %d bytes of UTF-8 without spaces", locktable.MaxSemaphoreNameBytes)
	case capacity != nil && *capacity > locktable.MaxSemaphoreCapacity:
		return fmt.Errorf("--capacity must be 0 to %d", locktable.MaxSemaphoreCapacity)
	case cfg.Controls.Rate == "":
		return nil
	}
	_, _, err := input.Rate(cfg.Controls.Rate, locktable.MaxSemaphoreRate)
	return err
}

// checkOwn has the gate's own server check the settings that it would start with.
func (s *Supervisor) checkOwn(ctx context.Context) (err error) {
	s.cfg.ClientToken = rand.Text()
	s.cfg.AdminToken, err = s.peekSecret(s.cfg.AdminToken, gatedir.AdminTokenFile)
	if err := errors.Join(err, checkVisit(s.cfg.Visit)); err != nil {
		return UsageError{err}
	}
	var o ownServer
	err = o.find(ctx, s.cfg.Program)
	defer func() { _ = os.RemoveAll(o.buildDir) }()
	if err != nil {
		return UsageError{fmt.Errorf("cannot find the server: %w", err)}
	}

	cmd := exec.CommandContext(ctx, o.program, "--check-config")
	cmd.Args = append(cmd.Args, storageFlags(s.dir)...)
	anyPort := child.Loopback(0)
	cmd.Env = append(serverSettings(&s.cfg, anyPort), "ADMIN_BIND="+input.Address(cmp.Or(s.cfg.Admin, anyPort), -1))
	cmd.Env = append(cmd.Env, "ADMIN_TOKEN="+s.cfg.AdminToken)
	cmd.WaitDelay = time.Second // a script may leave a process behind that keeps the pipes open
	_, err = cmd.Output()
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("ticketingd would not start: %s", bytes.TrimSpace(failed.Stderr))
	}
	return err
}

// checkCluster only warns of a cluster that does not respond, because a gate starts without it.
func (s *Supervisor) checkCluster(ctx context.Context) error {
	if err := s.configureCluster(); err != nil {
		return UsageError{err}
	}
	defer s.Close()
	now := time.Now()
	if err := s.checkChangedControls(now); err != nil {
		return err
	}
	err := s.checkClient(ctx)
	if err == nil {
		err = s.previewSecrets(ctx)
	}
	if err == nil {
		err = s.checkDoors(ctx)
	}
	switch {
	case errors.Is(err, reservation.ErrIndeterminate):
		s.cfg.Warnf("the tokens and the semaphore are not checked: %v", err)
		s.warnOfHold(now)
		return nil
	case errors.Is(err, reservation.ErrInvalid):
		return UsageError{err}
	}
	return err
}

// checkDoors is prepare on a cluster, without its changes.
func (s *Supervisor) checkDoors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverPatience)
	defer cancel()
	if s.cfg.Rooms {
		return s.previewStart(ctx)
	}
	if err := s.checkSemaphore(ctx); err != nil {
		return err
	}
	if s.change.NeedsAdmin() {
		if err := s.checkAdmin(ctx); err != nil {
			return err
		}
	}
	return s.previewStart(ctx)
}

// checkAdmin sends an invalid change, which the server rejects only after it has accepted the
// token. A read would not do, because on loopback it needs no token.
func (s *Supervisor) checkAdmin(ctx context.Context) error {
	err := s.admin.SetSemaphore(ctx, s.cfg.Semaphore, reservation.Controls{Rate: "invalid"})
	if err != nil && !errors.Is(err, reservation.ErrInvalid) {
		return s.controlsError(err)
	}
	return nil
}
