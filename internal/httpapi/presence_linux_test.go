package httpapi

import (
	"crypto/tls"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

func TestAPausedMemberDropsCreationsWhoseCallersHaveLeft(t *testing.T) {
	const carts = 20
	f := startFleet(t, 3)
	var leader *fleet.Node
	eventually(t, "a leader is elected", func() bool { leader = f.Leader(); return leader != nil })
	follower := f.Nodes[(leader.Slot+1)%3]
	direct, forwarded := newClient(t, leader.HTTP), newClient(t, follower.HTTP)
	forwarded.retrying(`PUT first {"keys":["first"]}`).want(200)

	must(t, follower.Signal(syscall.SIGSTOP))
	for i := range carts {
		conn, err := net.Dial("tcp", follower.HTTP)
		must(t, err)
		body := fmt.Sprintf(`{"keys":["seat-%d"]}`, i)
		fmt.Fprintf(conn, "PUT /v1/reservations/%d HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", i, len(body), body)
		must(t, conn.(*net.TCPConn).CloseWrite()) // a child that another test is forking would delay the effect of Close
		must(t, conn.Close())
		direct.retrying(fmt.Sprint("DELETE ", i)).want(204)
	}
	must(t, follower.Signal(syscall.SIGCONT))

	newClient(t, follower.HTTP).retrying(`PUT last {"keys":["last"]}`).want(200) // accepted after the others
	for i := range carts {
		forwarded.retrying(fmt.Sprint("GET ", i)).want(404)
	}
	forwarded.retrying(`PUT 0 {"keys":["seat-0"]}`).want(200)
}

func TestACallerHasLeftBeforeItsContextEnds(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	caller, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	accepted, err := listener.Accept()
	must(t, err)
	defer accepted.Close()
	ctx := withSocket(t.Context(), tls.Server(accepted, &tls.Config{}))

	fmt.Fprint(caller, "unread")
	if callerLeft(ctx) {
		t.Error("a connected caller counts as gone")
	}
	must(t, caller.Close())
	eventually(t, "the caller counts as gone", func() bool { return callerLeft(ctx) })
}
