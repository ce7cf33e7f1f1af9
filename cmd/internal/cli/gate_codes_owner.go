package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// aclAttribute is where Linux stores what setfacl grants.
	aclAttribute = "system.posix_acl_access"
	maxACLBytes  = 64 << 10
)

// inheritAccess lets those read file who could read source, which it is about to replace.
// Only root can keep the owner. If another user cannot keep it, only a warning is printed.
func (w *World) inheritAccess(file, source *os.File, former fs.FileInfo) error {
	const readableByAll = 0o004
	if err := giveTo(file, former); err != nil && former.Mode()&readableByAll == 0 {
		w.warnf("%s changes its owner, so check that the gate can still read it: %v", source.Name(), err)
	}
	acl := make([]byte, maxACLBytes)
	if size, err := unix.Fgetxattr(int(source.Fd()), aclAttribute, acl); err == nil {
		return unix.Fsetxattr(int(file.Fd()), aclAttribute, acl[:size], 0) // which also sets the mode
	}
	return file.Chmod(former.Mode().Perm())
}

// giveToDirOwner gives a private file that root has created to the owner of its directory. In a data
// directory, that is the gate's user.
func (w *World) giveToDirOwner(file *os.File) {
	dir, err := os.Stat(filepath.Dir(file.Name()))
	if err != nil || os.Geteuid() != 0 {
		return
	}
	if err := giveTo(file, dir); err != nil {
		w.warnf("only root can read the new file: %v", err)
	}
}

// giveTo gives file the owner of model. It sets the group first, which needs no privilege.
func giveTo(file *os.File, model fs.FileInfo) error {
	owner, _ := model.Sys().(*syscall.Stat_t)
	if err := file.Chown(-1, int(owner.Gid)); err != nil {
		return err
	}
	return file.Chown(int(owner.Uid), -1)
}
