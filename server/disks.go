package server

import (
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/fsblock"
	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

const (
	diskPoll   = 5 * time.Second
	diskRepeat = 10 * time.Minute // between two warnings about one directory

	// A disk is low below a tenth of its size, kept within these bounds in bytes. deploy/alerts.yml has the same rule.
	leastLowDisk = 256 << 20 // four log segments
	mostLowDisk  = 5 << 30
)

// diskWatch follows the free space of one directory's file system.
type diskWatch struct {
	setting, dir string
	log          *slog.Logger
	latest       atomic.Pointer[admin.Disk] // nil if the last measurement failed
	warned       time.Time                  // zero while there is enough space
}

// watchDisks measures in the background, so that a hung file system blocks neither a scrape nor a stop.
func (s *Server) watchDisks() {
	for _, d := range []*diskWatch{{setting: "DATA_DIR", dir: s.settings.DataDir}, {setting: "AUDIT_DIR", dir: s.settings.AuditDir}} {
		if d.dir == "" {
			continue
		}
		d.log = s.log
		d.measure()
		s.disks = append(s.disks, d)
		go d.run(s.workers.ShouldStop()) // ends with Stop, which does not wait for it
	}
}

func (d *diskWatch) run(stop <-chan struct{}) {
	for pause.For(diskPoll, stop) {
		d.measure()
	}
}

func (d *diskWatch) measure() {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &fs); err != nil || fs.Blocks == 0 {
		d.latest.Store(nil)
		return
	}
	block := fsblock.Bytes(&fs)
	available := uint64(max(fs.Bavail, 0)) //nolint:unconvert // signed on FreeBSD, and negative once root's reserve is in use
	d.record(time.Now(), admin.Disk{Setting: d.setting, Free: available * block, Size: fs.Blocks * block})
}

func (d *diskWatch) record(now time.Time, disk admin.Disk) {
	d.latest.Store(&disk)
	low := disk.Free < min(max(disk.Size/10, leastLowDisk), mostLowDisk)
	attrs := []any{"setting", d.setting, "dir", d.dir, "free_bytes", disk.Free, "size_bytes", disk.Size}
	switch {
	case low && now.Sub(d.warned) >= diskRepeat:
		d.warned = now
		d.log.Warn("disk space is low", attrs...)
	case !low && !d.warned.IsZero():
		d.warned = time.Time{}
		d.log.Info("disk space has recovered", attrs...)
	}
}
