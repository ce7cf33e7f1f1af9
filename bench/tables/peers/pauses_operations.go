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

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// operator causes the events that have no counterpart in the other services, one after another.
type operator struct {
	*pausedOurs
	scale   int
	stopped *fleet.Node
	conns   []net.Conn
	due     time.Time // of the leases that expire together
}

// operations returns events that must happen in their order. The first fills the queue.
func (o *pausedOurs) operations(ctx context.Context, s scenario) []event {
	op := &operator{pausedOurs: o, scale: s.waiters}
	events := []event{
		{name: "`backup --from`", prepare: func() error { return o.fill(ctx, s) }, cause: op.fetchBackup},
		{name: "`backup DIR DEST`", cause: op.copyDirectory},
		{name: withCommas(op.connections()) + " connections close", prepare: op.openConnections, cause: op.closeConnections},
		{name: "the draw", cause: op.draw},
	}
	reset := event{name: "a reset", cause: op.reset}
	if o.nodes > 1 {
		events = append(events,
			event{name: "a member catches up", prepare: op.emptyFollower, cause: op.restart},
			event{name: "the leader is stopped", cause: func() error { return op.stopLeader(ctx) }},
		)
		reset.prepare = op.restart
	}
	expiry := event{name: "then " + withCommas(op.scale) + " leases expire", prepare: op.lockAll, cause: func() error { return op.expire(ctx) }}
	return append(events, reset, expiry)
}

func (o *operator) fetchBackup() error   { return o.backUp("backup.tgz", "--from", o.leader.Admin) }
func (o *operator) copyDirectory() error { return o.backUp("backup", o.leader.DataDir()) }

// backUp writes to the nodes' disk. The copy that `--from` unpacks to verify itself stays in memory, where the system allows that.
func (o *operator) backUp(dest string, source ...string) error {
	cmd := exec.Command(o.bin, append(append([]string{"backup"}, source...), filepath.Join(o.fleet.Dir, dest))...)
	cmd.Env = []string{"TICKETING_ADMIN_TOKEN=" + adminToken}
	if exists("/dev/shm") {
		cmd.Env = append(cmd.Env, "TMPDIR=/dev/shm")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (o *operator) connections() int { return o.scale / 100 }

// openConnections lets four of five connections wait for one key, which at full scale is near the limit of MAX_CONNECTIONS. The
// others go to the HTTP API.
func (o *operator) openConnections() error {
	for range o.connections() * 4 / 5 {
		conn, err := frames.Open(o.leader.Addr, "", []byte(o.fleet.Token), upWithin)
		if err != nil {
			return err
		}
		o.conns = append(o.conns, conn)
		if _, err := conn.Write(frames.AppendJoin(nil, 60, 60, 1, "crowded")); err != nil {
			return err
		}
	}
	for len(o.conns) < o.connections() {
		conn, err := net.Dial("tcp", o.leader.HTTP)
		if err != nil {
			return err
		}
		o.conns = append(o.conns, conn)
	}
	return nil
}

func (o *operator) closeConnections() (err error) {
	for _, conn := range o.conns {
		err = errors.Join(err, conn.Close())
	}
	return err
}

// draw allows for the shuffle, which goes on after the response.
func (o *operator) draw() error {
	const shuffling = 3 * time.Second
	defer time.Sleep(shuffling)
	_, err := o.leader.Semaphore(http.MethodPatch, "door", `{"capacity":50000,"open_at":"now"}`)
	return err
}

// emptyFollower moves the member's files away, because deleting them would disturb the disk.
func (o *operator) emptyFollower() error {
	o.stopped = o.fleet.Nodes[(o.leader.Slot+1)%o.nodes]
	o.stopped.Kill()
	return os.Rename(o.stopped.DataDir(), filepath.Join(o.fleet.Dir, "lost"))
}

func (o *operator) restart() error {
	return errors.Join(o.stopped.Start(), o.fleet.Ready(heldFor/2))
}

func (o *operator) reset() error {
	door, err := o.leader.Semaphore(http.MethodPost, "door/reset", `{"open_at":"+2h","why":"benchmark"}`)
	for err == nil && door.Purging > 0 {
		time.Sleep(100 * time.Millisecond)
		door, err = o.leader.Semaphore(http.MethodGet, "door", "")
	}
	return err
}

// lockAll returns shortly before the leases are due.
func (o *operator) lockAll() error {
	const keysPerSecond = 50_000 // at least
	o.due = time.Now().Add(time.Duration(2+o.scale/keysPerSecond) * time.Second)
	if err := o.leader.Lock(seatFormat, o.scale, o.due); err != nil {
		return err
	}
	if time.Until(o.due) < time.Second {
		return errors.New("the machine is too slow: leases were due before all keys were locked")
	}
	time.Sleep(time.Until(o.due) - time.Second)
	return nil
}

// expire allows for the probe's own keys.
func (o *operator) expire(ctx context.Context) error {
	return await(ctx, func() error {
		keys, err := o.leader.Keys()
		if err == nil && keys > o.scale/100 {
			return fmt.Errorf("%d keys are still held", keys)
		}
		return err
	})
}

func (o *operator) stopLeader(ctx context.Context) error {
	o.stopped = o.leader
	if err := o.leader.Stop(); err != nil {
		return err
	}
	return o.findLeader(ctx)
}
