package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// operation names a method of Medium.
type operation string

const (
	opCounts   operation = "counts"
	opSetSpeed operation = "speed"
	opFreeze   operation = "freeze"
	opCut      operation = "cut"
	opDrain    operation = "drain"
	opRestore  operation = "restore"
)

// command is what a Disk sends to simdisk, as JSON. The reply is the medium's Counts.
type command struct {
	Op    operation
	Speed Speed
	Seed  uint64
}

// Obey executes a Disk's commands until in ends.
func (m *Medium) Obey(in io.Reader, out io.Writer) error {
	commands := json.NewDecoder(in)
	replies := json.NewEncoder(out)
	for {
		var c command
		err := commands.Decode(&c)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch c.Op {
		case opCounts:
		case opSetSpeed:
			m.SetSpeed(c.Speed)
		case opFreeze:
			m.Freeze()
		case opCut:
			m.Cut()
		case opDrain:
			m.Drain()
		case opRestore:
			m.Restore(c.Seed)
		default:
			return fmt.Errorf("unknown operation %q", c.Op)
		}
		if err := replies.Encode(m.Counts()); err != nil {
			return err
		}
	}
}
