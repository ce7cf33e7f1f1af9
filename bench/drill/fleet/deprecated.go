// Package fleet is the former import path of bench/fleet.
//
// Deprecated: Import github.com/ticketing-go/ticketing/bench/fleet.
package fleet

import (
	"syscall"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/fleet"
)

// Command is the former name of [fleet.Command].
//
// Deprecated: Use [fleet.Command].
type Command = fleet.Command

// Fleet is the former name of [fleet.Fleet].
//
// Deprecated: Use [fleet.Fleet].
type Fleet = fleet.Fleet

// Node is the former name of [fleet.Node].
//
// Deprecated: Use [fleet.Node].
type Node = fleet.Node

// Options is the former name of [fleet.Options].
//
// Deprecated: Use [fleet.Options].
type Options = fleet.Options

// Said is the former name of [fleet.Said].
//
// Deprecated: Use [fleet.Said].
type Said = fleet.Said

// Seat is the former name of [fleet.Seat].
//
// Deprecated: Use [fleet.Seat].
type Seat = fleet.Seat

// Table is the former name of [fleet.Table].
//
// Deprecated: Use [fleet.Table].
type Table = fleet.Table

// ErrNotReady is the former name of [fleet.ErrNotReady].
//
// Deprecated: Use [fleet.ErrNotReady].
var ErrNotReady = fleet.ErrNotReady

// ErrRunning is the former name of [fleet.ErrRunning].
//
// Deprecated: Use [fleet.ErrRunning].
var ErrRunning = fleet.ErrRunning

// ErrEnded is the former name of [daemon.ErrExited].
//
// Deprecated: Use [daemon.ErrExited].
var ErrEnded = daemon.ErrExited

// New is the former name of [fleet.New].
//
// Deprecated: Use [fleet.New].
func New(o Options) (*Fleet, error) { return fleet.New(o) }

// DieWithUs is the former name of [daemon.DieWithUs].
//
// Deprecated: Use [daemon.DieWithUs].
func DieWithUs() *syscall.SysProcAttr { return daemon.DieWithUs() }
