package server

import (
	"fmt"
	"net"
	"time"
)

const (
	// notifyWithin is how long systemd may take to read that the daemon serves.
	notifyWithin = 5 * time.Second
	// memberWithin is how long systemd waits for a member to be ready: one whose cluster has no leader, or is not formed yet,
	// counts as started after that.
	memberWithin = 10 * time.Second
	// readyPoll is how often it is looked whether a member is ready.
	readyPoll = 50 * time.Millisecond
)

// notifyWhenReady tells systemd that this node serves. A member of a cluster does when it has its vote and no change of members is
// pending: whoever restarts one after another waits for that, or the cluster loses its majority.
func (s *Server) notifyWhenReady(socket string) {
	s.workers.RunWorker(func() { // ends with Stop
		if s.node != nil && !startsWithin(memberWithin, s.node.Ready, s.workers.ShouldStop()) {
			return
		}
		if err := notifyReady(socket); err != nil {
			s.log.Warn("cannot notify systemd of readiness", "error", err)
		}
	})
}

// startsWithin returns true when a member is ready or the limit has passed, and false if it stops before that.
func startsWithin(limit time.Duration, ready func() (bool, string), stop <-chan struct{}) bool {
	over := time.After(limit)
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	for {
		if ok, _ := ready(); ok {
			return true
		}
		select {
		case <-tick.C:
		case <-over:
			return true
		case <-stop:
			return false
		}
	}
}

// notifyReady tells whoever started the daemon that it serves, as sd_notify(3) has it: a datagram to the socket that NOTIFY_SOCKET
// names. Without a name nobody wants to know.
func notifyReady(socket string) error {
	if socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("server: NOTIFY_SOCKET: %w", err)
	}
	defer conn.Close()
	if err = conn.SetWriteDeadline(time.Now().Add(notifyWithin)); err == nil {
		_, err = conn.Write([]byte("READY=1"))
	}
	if err != nil {
		return fmt.Errorf("server: NOTIFY_SOCKET: %w", err)
	}
	return nil
}
