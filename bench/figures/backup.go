package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/frames"
)

const backupLoad = "3 nodes, 1,000,000 waiting, backup of the leader"

// grantInterval separates the acquires that look for a pause.
const grantInterval = 2 * time.Millisecond

var (
	backupTime      = &definition{load: backupLoad, figure: "`ticketingd backup --from`, s", digits: 1, absolute: true}
	backupSize      = &definition{load: backupLoad, figure: "size of the file, MiB", digits: 1, absolute: true}
	backupPause     = &definition{load: backupLoad, figure: "longest wait for a grant, ms", digits: 1, absolute: true}
	backupBaseline  = &definition{load: backupLoad, figure: "the same without a backup, ms", digits: 1, absolute: true}
	backupElections = &definition{load: backupLoad, figure: "elections", absolute: true}
)

// backup fills a cluster with waiters, and backs up its leader while a client takes locks. It fails
// unless a recovery from that file keeps every waiter.
func (c *command) backup(r *report, _ int) error {
	options := fleet.Options{Bin: c.server, CLI: c.cli, Nodes: members, Durable: true, Env: []string{roomFor(c.scale.reservations + batchSize)}}
	return withSaleIn(options, func(s *sale) error {
		if err := s.fill(c.scale.reservations); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), 4*patience)
		defer cancel()
		file := filepath.Join(s.Dir, "backup.tgz")
		if err := s.measureBackup(ctx, r, file); err != nil {
			return err
		}
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		r.add(backupSize, float64(info.Size())/(1<<20), 0)
		return s.expectRecovery(ctx, file)
	})
}

func (s *sale) measureBackup(ctx context.Context, r *report, file string) error {
	if _, err := s.elections(); err != nil {
		return err
	}
	began := time.Now()
	during, err := s.longestGrantMillis("during-", func() error {
		cmd := exec.CommandContext(ctx, s.Bin, "backup", "--from", s.leader.Admin, file)
		cmd.Env = []string{"TICKETING_ADMIN_TOKEN=" + token, "TMPDIR=" + s.Dir}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("backup: %w: %s", err, out)
		}
		return nil
	})
	if err != nil {
		return err
	}
	took := time.Since(began)
	elections, err := s.elections()
	if err != nil {
		return err
	}
	after, err := s.longestGrantMillis("after-", func() error {
		time.Sleep(took)
		return nil
	})
	r.add(backupTime, took.Seconds(), 0)
	r.add(backupPause, during, 0)
	r.add(backupBaseline, after, 0)
	r.add(backupElections, elections, 0)
	return err
}

// longestGrantMillis acquires one free key after another for as long as work runs.
func (s *sale) longestGrantMillis(prefix string, work func() error) (float64, error) {
	conn, err := frames.Open(s.leader.Addr, "", []byte(s.Token), formTimeout)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	done := make(chan error)
	go func() { done <- work() }() // ends with work, for which each return waits
	var longest time.Duration
	for n := 0; ; n++ {
		sent := time.Now()
		if _, err := conn.AcquireKey(fmt.Append(nil, prefix, n), 1, formTimeout); err != nil {
			return 0, errors.Join(err, <-done)
		}
		longest = max(longest, time.Since(sent))
		select {
		case err := <-done:
			return longest.Seconds() * 1000, err
		case <-time.After(grantInterval):
		}
	}
}

// expectRecovery replaces the cluster with one from a backup, and compares their queues.
func (s *sale) expectRecovery(ctx context.Context, file string) error {
	before, err := s.leader.Semaphore(http.MethodGet, "door", "")
	if err != nil {
		return err
	}
	if _, err := s.RecoverInto(ctx, file, s.leader, "--strict"); err != nil {
		return err
	}
	if err := s.StartRecovered(ctx, s.leader, 1<<32); err != nil {
		return err
	}
	return s.expectWaiting(before.Waiting)
}
