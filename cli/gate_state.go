package cli

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// The entries of --data-dir.
const (
	gateSecretFile     = "gate-secret"
	gateAdminTokenFile = "admin-token"
	gateStateFile      = "gate-state.json"
	gateServerDir      = "server"
	gateAuditDir       = "audit"
)

// gateState is what a gate remembers of its last start. The zero value stands for an unknown one.
type gateState struct {
	DashboardPort int          `json:"dashboard_port,omitempty"`
	Flags         controlFlags `json:"flags"`
}

// controlFlags are the controls that a gate was started with, and the semaphore that they were applied to.
type controlFlags struct {
	Semaphore string `json:"semaphore"`
	OwnServer bool   `json:"own_server"`
	Rate      string `json:"rate,omitempty"`
	Capacity  string `json:"capacity,omitempty"`
	OpenAt    string `json:"open_at,omitempty"`
}

func readGateState(dataDir string) (gateState, error) {
	if dataDir == "" {
		return gateState{}, nil
	}
	content, err := os.ReadFile(filepath.Join(dataDir, gateStateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return gateState{}, nil
	}
	if err != nil {
		return gateState{}, err
	}
	var state gateState
	if err := json.Unmarshal(content, &state); err != nil {
		return gateState{}, err
	}
	return state, nil
}

func (s *gateState) write(dataDir string) error {
	if dataDir == "" {
		return nil
	}
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return writeWhole(filepath.Join(dataDir, gateStateFile), string(content), os.Rename)
}

// ensureSecret generates the file unless it exists, and keeps one that another process has just made.
func ensureSecret(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := writeWhole(path, rand.Text(), os.Link); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// writeWhole writes one line to a private temporary file, which publish then gives its name. It never leaves a partial file.
func writeWhole(path, line string, publish func(temporary, path string) error) error {
	dir, name := filepath.Split(path)
	dir = filepath.Clean(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, name+"-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = file.WriteString(line + "\n")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return publish(file.Name(), path)
}
