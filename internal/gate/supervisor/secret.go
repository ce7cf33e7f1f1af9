package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"

	"github.com/ticketing-go/ticketing/internal/gate/gatedir"
)

// checkDir refuses a data directory with which waiters would lose their places. It must precede every write to it.
func (s *Supervisor) checkDir(dir gatedir.Dir) error {
	if err := dir.CheckStart(s.cfg.Cluster == ""); err != nil {
		return err
	}
	err := dir.CheckSecret(s.cfg.CookieSecrets)
	if errors.Is(err, gatedir.ErrUnknownSecret) {
		s.cfg.Warnf("--data-dir: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if warning := dir.LostSecretWarning(); warning != "" && s.cfg.CookieSecrets == "" && s.cfg.Cluster == "" {
		s.cfg.Warnf("--data-dir: %s", warning)
	}
	return nil
}

// dirError describes a failure in the data directory, with the cure for a lack of access.
func dirError(err error) error {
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
