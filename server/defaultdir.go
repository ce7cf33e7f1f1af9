package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// A standalone node's default directory is named after its first client port. A change of BIND thus
// leads to another directory, although the HTTP clients still expect their carts at the same address.

// ErrCartsElsewhere says that a start would forget the reservations in another default directory.
var ErrCartsElsewhere = errors.New("the default directory is named after the first client port, so this start would forget every cart")

// defaultDirName matches the name of a standalone node's default directory.
var defaultDirName = regexp.MustCompile(`^node-\d+$`)

// checkDefaultDir returns ErrCartsElsewhere if another default directory has served this node's HTTP port.
func checkDefaultDir(cfg *settings.Settings) error {
	port := portOf(cfg.HTTPBind)
	if !cfg.DataDirUnset || cfg.Clustered() || port == "" || port == "0" {
		return nil
	}
	if noted, _ := store.HTTPAddress(cfg.DataDir); portOf(noted) == port {
		return nil
	}
	parent := filepath.Dir(cfg.DataDir)
	entries, _ := os.ReadDir(parent) // it is missing before the first start
	for _, entry := range entries {
		other := filepath.Join(parent, entry.Name())
		if other == cfg.DataDir || !defaultDirName.MatchString(entry.Name()) || !mayHaveCarts(other, cfg) {
			continue
		}
		return fmt.Errorf("DATA_DIR: %w that %s may hold for HTTP port %s. To keep them, start with --data-dir %s. "+
			"To do without them, start with --data-dir %s", ErrCartsElsewhere, other, port, input.ShellWord(other), input.ShellWord(cfg.DataDir))
	}
	return nil
}

// mayHaveCarts reports whether the directory other may be the one that the HTTP clients of cfg have used.
func mayHaveCarts(other string, cfg *settings.Settings) bool {
	if !storelayout.HoldsStandaloneLog(other) {
		return false
	}
	port := portOf(cfg.HTTPBind)
	if noted, known := store.HTTPAddress(other); known {
		// A node that runs at the same address may be stopping, and one on another host's address is a neighbor.
		return noted == cfg.HTTPBind || (portOf(noted) == port && !hasNode(other))
	}
	// Without a note, only a name tells that BIND is off now, or was then.
	httpOnly := "node-" + port
	switched := filepath.Base(cfg.DataDir) == httpOnly || filepath.Base(other) == httpOnly
	return switched && !storelayout.HoldsStandaloneLog(cfg.DataDir) && !hasNode(other)
}

func hasNode(dir string) bool { return errors.Is(store.CheckStandalone(dir), store.ErrDirInUse) }

// portOf returns "" for a listener that is off.
func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// noteHTTPAddress lets checkDefaultDir find this node's directory. A start without HTTP_BIND keeps
// the carts of an existing log, and so leaves its note alone.
func (s *Server) noteHTTPAddress(logIsNew bool) {
	if !s.settings.DataDirUnset || (s.settings.HTTPBind == "" && !logIsNew) {
		return
	}
	if err := store.NoteHTTPAddress(s.settings.DataDir, s.settings.HTTPBind); err != nil {
		s.log.Warn("cannot note the HTTP address in the data directory; a start with another BIND may not find its carts", "error", err)
	}
}
