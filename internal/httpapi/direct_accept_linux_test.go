package httpapi

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// flakyListener fails before each connection, as when descriptors are short.
type flakyListener struct {
	net.Listener
	left int
	done chan struct{}
}

func (l *flakyListener) Accept() (net.Conn, error) {
	l.left--
	switch {
	case l.left < 0:
		close(l.done)
		return nil, net.ErrClosed
	case l.left%2 == 1:
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	near, far := net.Pipe()
	near.Close()
	return far, nil
}

func TestFailedAcceptsDoNotSlowLaterOnes(t *testing.T) {
	for _, directly := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			a := newWay(t, false, unreachable(t))
			flaky := &flakyListener{a.listener.Listener, 40, make(chan struct{})}
			a.listener.Listener = flaky
			began := time.Now()
			a.accept(directly)
			<-flaky.done
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("directly %t: 20 connections took %v", directly, waited)
			}
		})
	}
}
