package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// ErrUnsupported means that this machine or user cannot have a simulated disk.
var ErrUnsupported = errors.New("a simulated disk needs Linux, root, /dev/fuse and loop devices")

// Disk is a mounted file system on a simulated device. One goroutine uses it at a time.
//
// Its mounts are in no mount table, and only this process's descriptors keep them and the loop device alive. The kernel therefore
// removes them all when the process ends, even by SIGKILL.
type Disk struct {
	link    string
	server  *exec.Cmd
	input   io.WriteCloser
	replies *json.Decoder
	device  *os.File // the loop device
	root    *os.File // of the file system; nil while it is not mounted
}

// New starts the program simdisk, formats its device, and makes link a symbolic link to an empty directory on it.
func New(simdisk, link string) (*Disk, error) {
	d := &Disk{link: link}
	if err := d.create(simdisk); err != nil {
		return nil, errors.Join(fmt.Errorf("creating a simulated disk: %w", err), d.Close())
	}
	return d, nil
}

func (d *Disk) create(simdisk string) error {
	channel, file, err := mountFUSE()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	// Once only the server has the channel, its end fails all requests instead of leaving them to hang.
	if err := errors.Join(d.startServer(simdisk, channel), channel.Close()); err != nil {
		return err
	}
	d.device, err = attachLoop(pathOf(file))
	if err != nil {
		return err
	}
	// With checksums, ext4 would not survive a torn superblock. Lazy initialization would write during a measurement.
	format := exec.Command("mkfs.ext4", "-q", "-F", "-b", "4096", "-N", "2048", "-O", "has_journal,^metadata_csum,^metadata_csum_seed",
		"-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=1", d.device.Name())
	if out, err := format.CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	return d.mount()
}

func (d *Disk) startServer(simdisk string, channel *os.File) error {
	server := exec.Command(simdisk)
	server.ExtraFiles = []*os.File{channel}
	server.Stderr = os.Stderr
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it must outlast an interrupt, and ends with its input
	input, err := server.StdinPipe()
	if err != nil {
		return err
	}
	output, err := server.StdoutPipe()
	if err != nil {
		return err
	}
	if err := server.Start(); err != nil {
		return err
	}
	d.server = server
	d.input = input
	d.replies = json.NewDecoder(output)
	return nil
}

// pathOf returns a path by which other processes reach an open file.
func pathOf(file *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd()) }

func (d *Disk) mount() (err error) {
	d.root, err = mountExt4(d.device)
	if err != nil {
		return err
	}
	dir := filepath.Join(pathOf(d.root), "data")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	syncRoot, err := os.Open(pathOf(d.root))
	if err != nil {
		return err
	}
	return errors.Join(syncRoot.Sync(), syncRoot.Close(), os.Symlink(dir, d.link))
}

func (d *Disk) unmount() error {
	if d.root == nil {
		return nil
	}
	root := d.root
	d.root = nil
	return errors.Join(os.Remove(d.link), root.Close(), awaitUnmounted(d.device))
}

func (d *Disk) send(c command) (counts Counts, err error) {
	err = json.NewEncoder(d.input).Encode(c)
	if err == nil {
		err = d.replies.Decode(&counts)
	}
	if err != nil {
		return counts, fmt.Errorf("simdisk: %s: %w", c.Op, err)
	}
	return counts, nil
}

// Counts returns what the device has done so far.
func (d *Disk) Counts() (Counts, error) { return d.send(command{Op: opCounts}) }

// SetSpeed slows the device down. A new disk, and one whose power was restored, has no delay.
func (d *Disk) SetSpeed(speed Speed) error {
	_, err := d.send(command{Op: opSetSpeed, Speed: speed})
	return err
}

// Freeze makes writes and flushes hang until Drain. Nothing is lost.
func (d *Disk) Freeze() error {
	_, err := d.send(command{Op: opFreeze})
	return err
}

// Cut turns the power off: no write completes any more. Send SIGKILL to the processes that use the disk, then call Drain.
func (d *Disk) Cut() error {
	_, err := d.send(command{Op: opCut})
	return err
}

// Drain releases the processes that hang in a write, and ends all delays. After a Cut, wait for those processes, then call Restore.
func (d *Disk) Drain() error {
	_, err := d.send(command{Op: opDrain})
	return err
}

// Restore mounts the file system as the cut has left it: without the page cache, and with some sectors of the unflushed writes.
func (d *Disk) Restore(seed uint64) error {
	if err := d.unmount(); err != nil {
		return err
	}
	if _, err := d.send(command{Op: opRestore, Seed: seed}); err != nil {
		return err
	}
	return d.mount()
}

// Close discards the disk. The processes that use it must have ended.
func (d *Disk) Close() error {
	if d.server == nil {
		return nil
	}
	err := errors.Join(d.Drain(), d.unmount())
	if d.device != nil {
		err = errors.Join(err, d.device.Close())
	}
	err = errors.Join(err, d.input.Close(), d.server.Wait())
	d.server = nil
	return err
}

// Set is the disks of several servers, in the order of Add.
type Set []*Disk

// Add appends a disk from New.
func (s *Set) Add(simdisk, link string) error {
	d, err := New(simdisk, link)
	if err != nil {
		return err
	}
	*s = append(*s, d)
	return nil
}

// Each calls do for every disk, also after a failure, and joins the errors.
func (s Set) Each(do func(*Disk) error) (err error) {
	for _, d := range s {
		err = errors.Join(err, do(d))
	}
	return err
}
