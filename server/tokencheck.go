package server

import (
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/internal/store"
)

// tokenCheck watches the token file of a node with PERSIST=tokens. Without that file, the next start
// would issue the same tokens again.
type tokenCheck struct {
	file *store.TokenFile
	log  *slog.Logger

	found   atomic.Uint64
	pending atomic.Bool
	// beyondRepair says that the pending damage has been logged as beyond repair.
	beyondRepair bool
}

// run verifies and repairs the file, and returns an error only if the node must stop. Only the
// goroutine that writes the file may call run.
func (c *tokenCheck) run() error {
	damage, err := c.file.Repair()
	known := c.pending.Swap(err != nil)
	isNew := damage != nil && !known
	isWorse := errors.Is(err, store.ErrBeyondRepair) && !c.beyondRepair
	if isNew {
		c.found.Add(1)
	}
	if isWorse {
		c.beyondRepair = true
	}
	if isNew || isWorse {
		c.logDamage(errors.Join(damage, err))
	}
	if err == nil && (known || damage != nil) {
		c.beyondRepair = false
		c.log.Info("the data directory is repaired")
	}
	if errors.Is(err, store.ErrSuperseded) {
		return err
	}
	return nil
}

func (c *tokenCheck) logDamage(err error) {
	if errors.Is(err, store.ErrBeyondRepair) {
		c.log.Error("a file in the data directory is damaged and cannot be repaired; move the directory away, and restart "+
			"with FIRST_TOKEN=auto, and GRACE set to the longest lease", "error", err)
		return
	}
	c.log.Error("a file in the data directory is damaged; check the disk, and do not restart this node until it is repaired", "error", err)
}
