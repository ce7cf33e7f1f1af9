package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// serverPatience is how long a call retries, and how long a starting gate waits for a cluster before it serves without one.
	serverPatience = 5 * time.Second
	// retryInterval separates attempts to reach a cluster, or to restart the gate's own server.
	retryInterval = time.Second
	defaultAdmin  = "127.0.0.1:5280"
)

// gateServer is the Ticketing service behind a gate: an existing cluster, or a daemon of its own.
type gateServer struct {
	world *World
	flags *gateFlags
	log   *slog.Logger

	client *reservation.Client
	admin  *reservation.Admin
	own    *ownDaemon // nil with --ticketing
	state  gateState

	generatedAdminToken string
	temporarySecret     bool
	cancel              context.CancelFunc
	background          sync.WaitGroup
}

// secret returns the content of file or, without one, a variable.
func (s *gateServer) secret(file, variable string) (string, error) {
	if file != "" {
		return s.world.tokenFromFile(file)
	}
	return s.world.setting(variable), nil
}

// configure reads the secrets and makes the clients. It starts nothing.
func (s *gateServer) configure(ctx context.Context) error {
	f := s.flags
	secrets, secretErr := s.cookieSecrets()
	clientToken, clientErr := s.secret(f.clientTokenFile, "TICKETING_CLIENT_TOKEN")
	adminToken, adminErr := s.secret(f.adminTokenFile, "TICKETING_ADMIN_TOKEN")
	if err := errors.Join(secretErr, clientErr, adminErr); err != nil {
		return err
	}
	for secret := range strings.SplitSeq(secrets, ",") {
		f.config.Secrets = append(f.config.Secrets, strings.TrimSpace(secret))
	}

	var err error
	s.state, err = readGateState(f.dataDir)
	if err != nil {
		s.world.warnf("--data-dir: the flags of the last start are unknown: %s: %v", gateStateFile, err)
	}
	options := reservation.Options{RetryFor: serverPatience}
	api, admin := f.cluster, cmp.Or(f.admin, defaultAdmin)
	if f.cluster != "" {
		options.TLS, err = client.Trust(s.world.setting("TICKETING_TLS"))
	} else {
		if adminToken == "" {
			adminToken, err = s.generatedSecret(gateAdminTokenFile)
			if err != nil {
				return err
			}
			s.generatedAdminToken = adminToken
		}
		clientToken = rand.Text()
		s.own, err = newOwnDaemon(f, clientToken, adminToken)
		if err != nil {
			return err
		}
		s.placeDashboard(ctx)
		api, admin = s.own.api, s.own.admin
	}
	if err != nil {
		return err
	}
	options.Token = adminToken
	s.admin, err = reservation.NewAdmin(admin, options)
	if err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	options.Token, options.Coalesce = clientToken, true
	s.client, err = reservation.New(api, options)
	if err != nil {
		return fmt.Errorf("--ticketing: %w", err)
	}
	return nil
}

// placeDashboard gives the dashboard the same port at every start, unless --admin names its address or the port is taken.
func (s *gateServer) placeDashboard(ctx context.Context) {
	f := s.flags
	wanted := cmp.Or(f.dashboardPort, s.state.DashboardPort, dashboardPortFor(f.listen))
	if f.admin != "" {
		return
	}
	port := s.own.preferAdminPort(ctx, wanted)
	if wanted != 0 && port != wanted {
		s.world.warnf("port %d is taken, so the dashboard has moved to port %d", wanted, port)
	}
	s.state.DashboardPort = port
}

// cookieSecrets returns the configured secrets, or else a generated one.
func (s *gateServer) cookieSecrets() (string, error) {
	given, err := s.secret(s.flags.secretFile, "TICKETING_GATE_SECRET")
	if given != "" || err != nil {
		return given, err
	}
	s.temporarySecret = s.flags.dataDir == ""
	return s.generatedSecret(gateSecretFile)
}

// generatedSecret returns a random secret, which --data-dir keeps in the named file.
func (s *gateServer) generatedSecret(name string) (string, error) {
	if s.flags.dataDir == "" {
		return rand.Text(), nil
	}
	path := filepath.Join(s.flags.dataDir, name)
	if err := ensureSecret(path); err != nil {
		return "", fmt.Errorf("--data-dir: %w", err)
	}
	return s.world.tokenFromFile(path)
}

// start returns once the semaphore is ready, or the cluster has failed to respond. A gate must start during an outage too, for the
// buyers who are admitted.
func (s *gateServer) start(ctx context.Context) error {
	var life context.Context // outlasts ctx, since a stopping gate still serves its last requests
	life, s.cancel = context.WithCancel(context.Background())
	if s.own != nil {
		if err := s.startOwn(ctx); err != nil {
			return err
		}
	}
	switch err := s.prepare(ctx); {
	case errors.Is(err, reservation.ErrIndeterminate):
		s.world.warnf("no leader responds; admitted buyers pass, and others wait until one does: %s", oneLine(err))
		s.background.Go(func() { s.prepareLater(life) }) // until it succeeds, or stop
	case errors.Is(err, reservation.ErrInvalid):
		return exit{err, exitUsage}
	case err != nil:
		return err
	}

	switch {
	case s.own != nil && s.flags.dataDir == "":
		s.world.warnf("without --data-dir, a restart loses the queue and the controls, and can end all visits")
	case s.temporarySecret:
		s.world.warnf("without TICKETING_GATE_SECRET or --data-dir, a restart loses all places and visits, and no other gate accepts them")
	}
	if s.own != nil {
		s.background.Go(func() { s.supervise(life) }) // until stop
		s.world.printAddress("dashboard", "http://"+s.own.admin+"/")
	}
	if s.generatedAdminToken != "" {
		s.world.printAddress("admin token", s.generatedAdminToken)
	}
	return nil
}

func (s *gateServer) startOwn(ctx context.Context) (err error) {
	if err := s.own.find(ctx); err != nil {
		return err
	}
	if err := s.own.useDirectory(s.flags.dataDir); err != nil {
		s.world.warnf("without a temporary directory, a crash of the server loses the queue and pauses the sale: %v", err)
	}
	awaitPredecessor(ctx, func() bool {
		err = s.own.start(ctx, s.client, s.world.Errs)
		return !errors.Is(err, daemon.ErrExited)
	})
	return err
}

// stop ends the gate's own server, if any. The clients stay usable until close.
func (s *gateServer) stop() {
	if s.cancel == nil { // never started
		return
	}
	s.cancel()
	s.background.Wait()
	if s.own != nil {
		s.own.stop()
	}
}

func (s *gateServer) close() {
	s.client.Close()
	s.admin.Close()
}

// prepare checks that the server can serve the room, and applies the controls that were given.
func (s *gateServer) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverPatience)
	defer cancel()
	cfg := &s.flags.config

	// The server checks the lease before it finds that this reservation does not exist.
	err := s.client.Ref(reservation.NewID(), "").Renew(ctx, cfg.Visit)
	switch {
	case errors.Is(err, reservation.ErrInvalid):
		return fmt.Errorf("--visit %v is above the server's longest lease, MAX_RESERVATION_LEASE: %w", cfg.Visit, err)
	case errors.Is(err, reservation.ErrUnauthorized):
		return fmt.Errorf("check TICKETING_CLIENT_TOKEN: %w", err)
	case !errors.Is(err, reservation.ErrNotFound):
		return fmt.Errorf("--ticketing: %w", err)
	}

	if err := s.setControls(ctx); err != nil {
		return controlsError(err)
	}
	semaphore, err := s.client.Semaphore(ctx, cfg.Semaphore)
	switch {
	case errors.Is(err, reservation.ErrUnknownSemaphore) && s.changesControls():
		return nil // this member has yet to learn of it
	case errors.Is(err, reservation.ErrUnknownSemaphore):
		return fmt.Errorf("there is no semaphore %q; check --semaphore, or give --rate to create it", cfg.Semaphore)
	case err != nil:
		return fmt.Errorf("semaphore %q: %w", cfg.Semaphore, err)
	}
	s.checkCapacity(semaphore.Capacity)
	return nil
}

func (s *gateServer) prepareLater(ctx context.Context) {
	for pause(ctx, retryInterval) {
		switch err := s.prepare(ctx); {
		case err == nil:
			s.log.Info("the server responds, and the room is ready")
			return
		case ctx.Err() == nil && !errors.Is(err, reservation.ErrIndeterminate):
			s.log.Error("the room is not ready", "error", err)
			return
		}
	}
}

// supervise restarts the gate's own server whenever it exits, until ctx ends.
func (s *gateServer) supervise(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.own.process.Exited():
		}
		s.log.Error("ticketingd has exited; restarting it", "error", s.own.failure())
		if !pause(ctx, retryInterval) {
			return
		}
		if err := s.own.start(ctx, s.client, s.world.Errs); err != nil {
			continue
		}
		if err := s.recreatePaused(ctx); err != nil && ctx.Err() == nil {
			s.log.Error("the room is not ready", "error", err)
		}
	}
}

// pause waits for d, and reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
