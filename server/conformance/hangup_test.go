package conformance

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"unsafe"
)

// A process that a parallel test forks holds every socket open until it executes, so Close alone may not reach the server for a while.
// cut and reset act on the socket itself, and then close it.

// cut ends a connection with a FIN.
func cut(conn net.Conn) error {
	if tcp, ok := conn.(*net.TCPConn); ok { // TLS announces its end in Close
		_ = tcp.CloseWrite() // these fail only if the connection has ended
		_ = tcp.CloseRead()
	}
	return conn.Close()
}

// reset ends a connection with an RST.
func reset(conn net.Conn) error {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	tcp := conn.(*net.TCPConn)
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	lingerErr := tcp.SetLinger(0)
	err = raw.Control(func(fd uintptr) { // Linux resets a socket that is connected to AF_UNSPEC; elsewhere, Close does
		unspecified := syscall.RawSockaddr{Family: syscall.AF_UNSPEC}
		_, _, _ = syscall.Syscall(syscall.SYS_CONNECT, fd, uintptr(unsafe.Pointer(&unspecified)), unsafe.Sizeof(unspecified))
	})
	return errors.Join(lingerErr, err, tcp.Close())
}
