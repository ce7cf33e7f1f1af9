package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"time"

	"github.com/ticketing-go/ticketing/gate/gatedir"
)

// checkDir refuses a data directory with which waiters would lose their places. It must precede every write to it.
func (s *Supervisor) checkDir(dir gatedir.Dir) error {
	if err := dir.CheckStart(s.cfg.Cluster == ""); err != nil {
		return err
	}
	if s.cfg.IsDefaultDir && s.cfg.Cluster == "" {
		if err := dir.CheckOtherPorts(s.cfg.Site, time.Now()); err != nil {
			return err
		}
	}
	err := dir.CheckSecret(s.cfg.CookieSecrets)
	if errors.Is(err, gatedir.ErrUnknownSecret) {
		s.cfg.Warnf("--data-dir: %v", err)
		return s.cfg.requireSharedSecretIn(dir)
	}
	if err != nil {
		return err
	}
	if s.cfg.CookieSecrets == "" && s.cfg.Cluster == "" {
		return dir.CheckLostSecret()
	}
	return s.cfg.requireSharedSecretIn(dir)
}

// ErrNoSharedSecret means that a gate on a cluster was given no secret. No other gate would have
// one that it generates, so they would reject each other's buyers.
var ErrNoSharedSecret = errors.New("--ticketing needs the secret that all gates of the shop share, in --secret-file or TICKETING_GATE_SECRET")

func (cfg *Config) requireSharedSecret() error {
	if cfg.Cluster == "" || cfg.CookieSecrets != "" {
		return nil
	}
	return fmt.Errorf("%w; make one with `openssl rand -hex 32`", ErrNoSharedSecret)
}

// requireSharedSecretIn accepts the secret in dir only if it has signed the tickets of a cluster's
// queue. One that was generated for the gate's own server differs from every other gate's.
func (cfg *Config) requireSharedSecretIn(dir gatedir.Dir) error {
	err := cfg.requireSharedSecret()
	switch {
	case err == nil, dir.LacksSecret():
		return err
	case dir.UsesCluster():
		return nil
	}
	return fmt.Errorf("%w; to keep the shop's key, give them this gate's, which is in %s", ErrNoSharedSecret, filepath.Join(dir.Path, gatedir.SecretFile))
}

// dirError describes a failure in the data directory, with the cure for a lack of access.
func dirError(err error) error {
	if errors.Is(err, ErrNoSharedSecret) {
		return err
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("--data-dir: %w: the gate runs as user %d, who must own the directory and all its files (chown -R)", err, os.Getuid())
	}
	return fmt.Errorf("--data-dir: %w", err)
}

// rememberSecret records which secret signs tickets from now on. It is the last step before the gate serves, so the start after a
// failed one is checked like the first after a recovery.
func (s *Supervisor) rememberSecret() {
	if s.dir == nil {
		return
	}
	var err error
	s.state.SecretFingerprint = gatedir.Fingerprint(s.CookieSecrets[0])
	if stored, _ := s.dir.ReadState(); !reflect.DeepEqual(stored, s.state) { // the directory may be read-only
		err = s.dir.WriteState(s.state)
	}
	if err := errors.Join(err, s.dir.FinishSecretCheck()); err != nil {
		s.cfg.Warnf("--data-dir: a recovery may not recognize this gate's secret: %v", err)
	}
}
