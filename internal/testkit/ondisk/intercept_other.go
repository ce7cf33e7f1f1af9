//go:build !linux

package ondisk

import (
	"syscall"
	"testing"
)

// Intercept skips t, because it needs Linux.
func Intercept(t *testing.T, _ func() error, _ func(path string) syscall.Errno) error {
	t.Skip("needs seccomp, which exists only on Linux")
	return nil
}
