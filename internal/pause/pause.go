// Package pause sleeps in a way that can be interrupted.
package pause

import "time"

// For waits for d, and reports false if stop is closed first.
func For(d time.Duration, stop <-chan struct{}) bool {
	select {
	case <-stop:
		return false
	case <-time.After(d):
		return true
	}
}
