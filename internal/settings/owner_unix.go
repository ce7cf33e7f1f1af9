//go:build unix

package settings

import (
	"os"
	"syscall"
)

func sameOwner(a, b os.FileInfo) bool {
	first, _ := a.Sys().(*syscall.Stat_t)
	second, _ := b.Sys().(*syscall.Stat_t)
	return first.Uid == second.Uid && first.Gid == second.Gid
}
