package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	// defaultGateCapacity is the most that a semaphore allows. The rate is the main control.
	defaultGateCapacity = 50_000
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
func (s *gateServer) configure() error {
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

	options := reservation.Options{RetryFor: serverPatience}
	var err error
	api, admin := f.cluster, cmp.Or(f.admin, defaultAdmin)
	if f.cluster != "" {
		options.TLS, err = client.Trust(s.world.setting("TICKETING_TLS"))
	} else {
		if adminToken == "" {
			adminToken = rand.Text()
			s.generatedAdminToken = adminToken
		}
		clientToken = rand.Text()
		s.own, err = newOwnDaemon(f, clientToken, adminToken)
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

// cookieSecrets returns the configured secrets, or else a generated one, which --data-dir keeps.
func (s *gateServer) cookieSecrets() (string, error) {
	given, err := s.secret(s.flags.secretFile, "TICKETING_GATE_SECRET")
	if given != "" || err != nil {
		return given, err
	}
	if s.flags.dataDir == "" {
		s.temporarySecret = true
		return rand.Text(), nil
	}
	path := filepath.Join(s.flags.dataDir, "gate-secret")
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := createSecret(path); err != nil {
			return "", fmt.Errorf("--data-dir: %w", err)
		}
	}
	return s.world.tokenFromFile(path)
}

// createSecret never leaves a partial file, and keeps one that another process has just made.
func createSecret(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(path), "gate-secret-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = file.WriteString(rand.Text() + "\n")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Link(file.Name(), path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// start returns once the semaphore is ready, or the cluster has failed to respond. A gate must start during an outage too, for the
// buyers who are admitted.
func (s *gateServer) start(ctx context.Context) error {
	var life context.Context // outlasts ctx, since a stopping gate still serves its last requests
	life, s.cancel = context.WithCancel(context.Background())
	if s.own != nil {
		if err := s.own.start(ctx, s.client); err != nil {
			return err
		}
		s.background.Go(func() { s.supervise(life) }) // until stop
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
		s.world.printAddress("dashboard", "http://"+s.own.admin+"/")
	}
	if s.generatedAdminToken != "" {
		s.world.printAddress("admin token", s.generatedAdminToken)
	}
	return nil
}

func (s *gateServer) stop() {
	s.cancel()
	s.background.Wait()
	s.client.Close()
	s.admin.Close()
	if s.own != nil {
		s.own.stop()
	}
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

	err = s.setControls(ctx)
	if e, ok := errors.AsType[*reservation.Error](err); ok && errors.Is(err, reservation.ErrInvalid) {
		return usage("%s", e.Detail)
	}
	if err != nil {
		return fmt.Errorf("--rate and --capacity need --admin and TICKETING_ADMIN_TOKEN: %w", err)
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
	if visits := concurrentVisits(s.flags.controls.Rate, cfg.Visit); visits > semaphore.Capacity {
		s.world.warnf("--rate %s for a --visit of %v makes up to %d visits at a time, but the capacity is %d, and will slow admission",
			s.flags.controls.Rate, cfg.Visit, visits, semaphore.Capacity)
	}
	return nil
}

func (s *gateServer) changesControls() bool {
	return s.own != nil || s.flags.controls != reservation.Controls{}
}

// setControls gives the default capacity to a new semaphore only.
func (s *gateServer) setControls(ctx context.Context) error {
	if !s.changesControls() {
		return nil
	}
	name, controls := s.flags.config.Semaphore, s.flags.controls
	var err error
	if controls != (reservation.Controls{}) {
		err = s.admin.SetSemaphore(ctx, name, controls)
		if err == nil || controls.Capacity != nil || errors.Is(err, reservation.ErrIndeterminate) {
			return err
		}
	}
	if _, readErr := s.client.Semaphore(ctx, name); !errors.Is(readErr, reservation.ErrUnknownSemaphore) {
		return cmp.Or(err, readErr)
	}
	if controls.Rate == "" {
		s.world.warnf("without --rate, buyers are let in as fast as they arrive")
	}
	controls.Capacity = new(defaultGateCapacity)
	return s.admin.SetSemaphore(ctx, name, controls)
}

var ratePattern = regexp.MustCompile(`^(.+?)(?:/| per ) *([A-Za-z]+)$`)

// concurrentVisits returns how many buyers a rate admits during one visit, or 0 if the rate is unlimited.
func concurrentVisits(rate string, visit time.Duration) int {
	parts := ratePattern.FindStringSubmatch(input.Value(rate))
	if parts == nil {
		return 0
	}
	grants, _ := input.Count(parts[1])
	per, ok := input.Duration("1"+parts[2], 0)
	if !ok {
		return 0
	}
	return int(float64(grants) * visit.Seconds() / per.Seconds())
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
		// With --data-dir, the semaphore is back as the operator left it.
		if err := s.own.start(ctx, s.client); err == nil && s.flags.dataDir == "" {
			s.prepareLater(ctx)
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
