package cli

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCodesWrittenByRootStayReadable(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chown(dir, 4711, 4712); err != nil {
		t.Skipf("needs root: %v", err)
	}
	members, list := filepath.Join(dir, "members.csv"), filepath.Join(dir, "codes.csv")
	if err := errors.Join(os.WriteFile(members, []byte("name\nAnn\n"), 0o600), os.Chown(members, 0, 4713), os.Chmod(members, 0o640)); err != nil {
		t.Fatal(err)
	}
	expect := func(pattern, want string) {
		t.Helper()
		paths, _ := filepath.Glob(pattern)
		if len(paths) != 1 {
			t.Fatalf("%s matches %q", pattern, paths)
		}
		info, err := os.Stat(paths[0])
		if err != nil {
			t.Fatal(err)
		}
		owner, _ := info.Sys().(*syscall.Stat_t)
		if got := fmt.Sprintf("%d:%d %o", owner.Uid, owner.Gid, info.Mode()); got != want {
			t.Errorf("%s is %s, want %s", pattern, got, want)
		}
	}

	console{}.exits(t, exitGood, "1 new", "gate codes "+members+" --output "+list)
	expect(list, "4711:4712 600")
	console{}.exits(t, exitGood, "1 kept", "gate codes "+list+" --output "+list)
	expect(list, "4711:4712 600")
	expect(list+".before-*", "4711:4712 600")
	console{}.exits(t, exitGood, "1 new", "gate codes "+members+" --output "+members)
	expect(members, "0:4713 640")
}

func TestRootGivesNobodyALinkedFile(t *testing.T) {
	dir, private := t.TempDir(), filepath.Join(t.TempDir(), "private")
	if err := os.Chown(dir, 4711, 4712); err != nil {
		t.Skipf("needs root: %v", err)
	}
	link, list := filepath.Join(dir, "members.csv"), filepath.Join(dir, "codes.csv")
	if err := errors.Join(os.WriteFile(private, []byte("name\nAnn\n"), 0o600), os.Symlink(private, link), os.Lchown(link, 4711, 4712)); err != nil {
		t.Fatal(err)
	}
	console{}.exits(t, exitUsage, "another's file", "gate codes "+link+" --output "+link)
	console{}.exits(t, exitUsage, "another's file", "gate codes "+link+" --output "+list)
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v: %v", entries, err)
	}

	if err := os.Chown(private, 4711, 4712); err != nil {
		t.Fatal(err)
	}
	console{}.exits(t, exitGood, "1 new", "gate codes "+link+" --output "+list)
}

func TestRootChecksEveryLinkOnTheWayToAList(t *testing.T) {
	private := t.TempDir()
	t.Chdir(t.TempDir())
	if err := os.Chown(".", 4711, 4712); err != nil {
		t.Skipf("needs root: %v", err)
	}
	if err := errors.Join(
		os.WriteFile(private+"/members.csv", []byte("name\nAnn\n"), 0o600),
		os.Symlink(private, "users"), os.Lchown("users", 4711, 4712),
		os.Symlink("users/members.csv", "chain.csv"),
		os.Symlink(private, "roots"),
	); err != nil {
		t.Fatal(err)
	}
	console{}.exits(t, exitUsage, "another's file", "gate codes users/members.csv --output codes.csv")
	console{}.exits(t, exitUsage, "another's file", "gate codes chain.csv --output codes.csv")
	console{}.exits(t, exitGood, "1 new", "gate codes roots/members.csv --output codes.csv")

	if err := os.Chown(private+"/members.csv", 4711, 4712); err != nil {
		t.Fatal(err)
	}
	console{}.exits(t, exitGood, "1 new", "gate codes chain.csv --output more.csv")
}

func TestRewrittenCodesKeepTheirACL(t *testing.T) {
	list := filepath.Join(t.TempDir(), "codes.csv")
	if err := os.WriteFile(list, []byte("name\nAnn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// The result of setfacl -m u:4711:r: a version, and entries of tag, permissions and ID.
	const noID = ^uint32(0)
	acl, _ := binary.Append(nil, binary.LittleEndian, []uint32{2, 6<<16 | 0x01, noID, 4<<16 | 0x02, 4711, 0x04, noID, 4<<16 | 0x10, noID, 0x20, noID})
	if err := unix.Setxattr(list, aclAttribute, acl, 0); err != nil {
		t.Skipf("needs POSIX ACLs: %v", err)
	}
	console{}.exits(t, exitGood, "1 new", "gate codes "+list+" --output "+list)
	kept := make([]byte, len(acl))
	if _, err := unix.Getxattr(list, aclAttribute, kept); err != nil || !bytes.Equal(kept, acl) {
		t.Errorf("the ACL is now %x: %v", kept, err)
	}
}
