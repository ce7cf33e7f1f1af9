package peers

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

// probeBytes exceeds a jumbo frame, and fits in TCP's initial congestion window.
const probeBytes = 10_000

var (
	// ErrTLSTimeout means that a peer accepted a connection, but the TLS handshake did not finish
	// in time. That handshake needs packets of full size.
	ErrTLSTimeout = errors.New("the TLS handshake timed out")
	// ErrProbeLost means that small packets reached a peer's host and returned, but large ones did
	// not. A peer whose process is paused can cause it too.
	ErrProbeLost = errors.New("large packets are lost")
)

// Probe sends a large message to a peer and reads a large reply. It involves neither Raft nor the
// peer's log. The timeout applies to the dial, and then again to the exchange. Errors other than
// ErrProbeLost say nothing about large packets.
func (cl Dialer) Probe(address string, p Preface, timeout time.Duration) error {
	if cl.TLS != nil {
		cl.TLS = cl.TLS.Clone()
		cl.TLS.DynamicRecordSizingDisabled = true // or no write would fill a jumbo frame
	}
	p.Kind = KindAsk
	c, _, err := cl.Dial(address, p, timeout)
	if errors.Is(err, ErrTLSTimeout) {
		return fmt.Errorf("%w: %w", ErrProbeLost, err)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	// Every release quotes an unknown operation in its reply, so every release echoes this one.
	err = writeMessage(c, &Question{Op: strings.Repeat(".", probeBytes)})
	if err == nil {
		err = readMessage(c, &Reply{})
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrProbeLost, err)
	}
	return err
}
