//go:build !unix

package settings

import "os"

func sameOwner(_, _ os.FileInfo) bool { return true }
