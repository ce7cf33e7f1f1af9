package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/bench/frames"
	"github.com/ticketing-go/ticketing/bench/internal/pauses"
	"github.com/ticketing-go/ticketing/client"
)

// event is a row of the table of pauses.
type event struct {
	name         string
	prepare      func() error // is not measured; may be nil
	cause        func() error
	needsCluster bool
	elections    float64
}

// housekeeping is a sale in which the events happen, one after another.
type housekeeping struct {
	*sale
	scale  scale
	broker *client.Broker
	conns  []net.Conn
	due    time.Time // of the leases that expire together
}

func (h *housekeeping) events() []event {
	return []event{
		{name: "nothing", cause: pauses.Nothing},
		{name: "snapshot and compaction", cause: h.compact},
		{name: "a member catches up", needsCluster: true, prepare: h.emptyFollower, cause: h.restartStopped},
		{name: "`backup --from`", cause: func() error { return h.backUp("backup.tgz", "--from", h.leader.Admin) }},
		{name: "`backup DIR DEST`", cause: func() error { return h.backUp("backup", h.leader.DataDir()) }},
		{name: "a scrape", cause: h.scrape},
		{name: "10,000 connections close", prepare: h.connect, cause: h.disconnect},
		{name: "leadership transfer", needsCluster: true, elections: 1, cause: func() error { return h.leader.Stop() }},
		{name: "the draw", prepare: h.restartStopped, cause: h.draw},
		{name: "a reset", cause: h.reset},
		{name: "1,000,000 leases expire", prepare: h.lockAll, cause: h.expire},
	}
}

// compact adds 10 MB/s to the log, in few and large grants, until the leader has deleted its newest segment.
func (h *housekeeping) compact() error {
	const setsPerSecond, keysPerSet = 5000, 16
	compacted := h.leader.WatchCompaction()
	for due, n := time.Now(), 0; !compacted(); due = due.Add(10 * time.Millisecond) {
		time.Sleep(time.Until(due))
		failures := make(chan error)
		for range setsPerSecond / 100 {
			var keys []string
			for ; len(keys) < keysPerSet; n++ {
				keys = append(keys, fmt.Sprintf("%0128d", n))
			}
			go func() { failures <- h.cycle(keys) }() // ends below
		}
		var err error
		for range setsPerSecond / 100 {
			err = errors.Join(err, <-failures)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *housekeeping) cycle(keys []string) error {
	ticket, err := h.broker.AcquireAll(context.Background(), keys, probeTerms...)
	if err != nil {
		return err
	}
	return ticket.Close()
}

// emptyFollower moves the member's files away, because deleting them would disturb the disk.
func (h *housekeeping) emptyFollower() error {
	h.follower.Kill()
	return os.Rename(h.follower.DataDir(), filepath.Join(h.Dir, "lost"))
}

func (h *housekeeping) restartStopped() error {
	for _, n := range h.Nodes {
		if !n.Running() {
			return errors.Join(n.Start(), h.Ready(patience))
		}
	}
	return nil
}

// backUp writes to the nodes' disk. The copy that `--from` unpacks to verify itself stays in memory, where the system allows that.
func (h *housekeeping) backUp(dest string, source ...string) error {
	cmd := exec.Command(h.Bin, append(append([]string{"backup"}, source...), filepath.Join(h.Dir, dest))...)
	cmd.Env = []string{"TICKETING_ADMIN_TOKEN=" + token}
	if _, err := os.Stat("/dev/shm"); err == nil {
		cmd.Env = append(cmd.Env, "TMPDIR=/dev/shm")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (h *housekeeping) scrape() error {
	_, err := h.leader.Metrics()
	return err
}

// connect opens 8,000 connections that wait for one key, near the limit of MAX_CONNECTIONS, and 2,000 to the HTTP API.
func (h *housekeeping) connect() error {
	for range 2 * h.scale.idle {
		conn, err := frames.Open(h.leader.Addr, "", []byte(h.Token), formTimeout)
		if err != nil {
			return err
		}
		h.conns = append(h.conns, conn)
		if _, err := conn.Write(frames.AppendJoin(nil, 60, 60, 1, "crowded")); err != nil {
			return err
		}
	}
	for range h.scale.idle / 2 {
		conn, err := net.Dial("tcp", h.leader.HTTP)
		if err != nil {
			return err
		}
		h.conns = append(h.conns, conn)
	}
	return nil
}

func (h *housekeeping) disconnect() (err error) {
	for _, conn := range h.conns {
		err = errors.Join(err, conn.Close())
	}
	return err
}

func (h *housekeeping) draw() error {
	defer time.Sleep(h.scale.measure)
	return h.control(http.MethodPatch, "door", `{"capacity":50000,"open_at":"now"}`)
}

func (h *housekeeping) reset() error {
	door, err := h.leader.Semaphore(http.MethodPost, "door/reset", `{"open_at":"+2h","why":"benchmark"}`)
	for err == nil && door.Purging > 0 {
		time.Sleep(100 * time.Millisecond)
		door, err = h.leader.Semaphore(http.MethodGet, "door", "")
	}
	return err
}

// lockAll returns shortly before the leases are due.
func (h *housekeeping) lockAll() error {
	const keysPerSecond = 50_000 // at least
	h.due = time.Now().Add(time.Duration(2+h.scale.ballastKeys/keysPerSecond) * time.Second)
	if err := h.leader.Lock("seat-%07d", h.scale.ballastKeys, h.due); err != nil {
		return err
	}
	if time.Until(h.due) < time.Second {
		return errors.New("the machine is too slow: leases were due before all keys were locked")
	}
	time.Sleep(time.Until(h.due) - time.Second)
	return nil
}

func (h *housekeeping) expire() error {
	_, err := h.awaitExpiry(0, h.due)
	return err
}
