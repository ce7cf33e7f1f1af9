// Package realtime keeps upper bounds on real time out of the short tests, which must pass on a busy
// machine.
package realtime

import (
	"testing"
	"time"
)

// Hang is how long a test waits for something that must happen. It only catches a hang.
const Hang = time.Minute

// Limit returns the upper bound with which a test checks a promise about real time. In the long tests
// that is the promise itself. With -short, it is longer by Hang.
func Limit(promise time.Duration) time.Duration {
	if testing.Short() {
		return promise + Hang
	}
	return promise
}
