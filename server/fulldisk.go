package server

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/store"
)

// fullDisk is what the writer of a token file has put off for lack of space. Only blocks may be read
// by other goroutines.
type fullDisk struct {
	log *slog.Logger

	blocks   atomic.Bool      // deferred is not written yet
	deferred promise          // the latest that was asked for, which covers all that wait
	retry    <-chan time.Time // when to write deferred; nil: never

	unshortened bool // the last attempt to shorten the grace period has failed
}

// storeOrDefer is store, but on a full disk it has the writer try again later.
func (k *kept) storeOrDefer(p promise) error {
	f := &k.full
	err := k.store(p)
	isFull := store.IsFull(err)
	wasFull := f.blocks.Swap(isFull)
	if !isFull {
		f.retry = nil
		if wasFull && err == nil {
			f.log.Info("the disk has room again")
		}
		return err
	}
	if !wasFull {
		f.log.Error("the disk is full; grants that need a write wait until there is room", "error", errors.Unwrap(err))
	}
	f.deferred = p
	f.retry = time.After(store.SpaceRetry)
	return nil
}

// shortenIfRoom is shorten, but a full disk leaves the longer grace period, which is always safe.
func (k *kept) shortenIfRoom(lease time.Duration) error {
	f := &k.full
	err := k.shorten(lease)
	isFull := store.IsFull(err)
	if isFull && !f.unshortened {
		f.log.Warn("the disk is full; the stored grace period cannot be shortened, so a restart may wait longer than necessary",
			"error", errors.Unwrap(err))
	}
	f.unshortened = isFull
	if !isFull {
		return err
	}
	// This writes nothing. It lets grants rely on the longer period again, and the next review retry.
	return k.store(promise{})
}
