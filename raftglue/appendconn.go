package raftglue

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	lengthBytes = 4 // of the prefix of each message
	// maxAppendBytes bounds a message, well above maxAppendEntries of the largest records.
	maxAppendBytes = 256 << 20
	// appendBufferBytes is the size of a connection's read buffer; keptBufferBytes is the largest message buffer that it reuses.
	appendBufferBytes = 64 << 10
	keptBufferBytes   = 1 << 20
)

// appendConn carries AppendEntries in the encoding of appendcodec.go, which costs a fraction of Raft's reflective msgpack.
// One goroutine uses it at a time.
type appendConn struct {
	net.Conn
	in  *bufio.Reader
	buf []byte
}

func newAppendConn(c net.Conn) *appendConn {
	return &appendConn{Conn: c, in: bufio.NewReaderSize(c, appendBufferBytes)}
}

// message returns the buffer to which the next outgoing message is appended.
func (c *appendConn) message() []byte {
	if cap(c.buf) > keptBufferBytes {
		c.buf = nil
	}
	return append(c.buf[:0], make([]byte, lengthBytes)...)
}

func (c *appendConn) send(message []byte) error {
	binary.BigEndian.PutUint32(message, uint32(len(message)-lengthBytes))
	c.buf = message
	_, err := c.Write(message)
	return err
}

// receive returns the next message, which is valid until the next call of message or receive.
func (c *appendConn) receive() ([]byte, error) {
	prefix, err := c.in.Peek(lengthBytes)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(prefix)
	if length > maxAppendBytes {
		return nil, errBadAppend
	}
	size := lengthBytes + int(length)
	c.buf = slices.Grow(c.buf[:0], size)[:size]
	_, err = io.ReadFull(c.in, c.buf)
	return c.buf[lengthBytes:], err
}

// call sends a request, runs meanwhile, and reads the response.
func (c *appendConn) call(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, timeout time.Duration,
	meanwhile func(*raft.AppendEntriesRequest) error) error {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if err := c.send(appendRequest(c.message(), args)); err != nil {
		return err
	}
	if err := meanwhile(args); err != nil {
		return err
	}
	// The time that the leader's disk took does not count against the follower.
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	reply, err := c.receive()
	if err != nil {
		return err
	}
	return decodeResponse(reply, resp)
}

// serve passes requests to Raft's main loop until the connection fails or stop is closed.
func (c *appendConn) serve(log followerLog, rpcs chan<- raft.RPC, stop <-chan struct{}) {
	var args raft.AppendEntriesRequest
	results := make(chan raft.RPCResponse, 1)
	for {
		request, err := c.receive()
		if err != nil {
			return
		}
		if err := decodeRequest(request, &args); err != nil {
			return
		}
		log.skipCompacted(&args)
		select {
		case rpcs <- raft.RPC{Command: &args, RespChan: results}:
		case <-stop:
			return
		}
		select {
		case result := <-results:
			if err := c.send(appendResponse(c.message(), result)); err != nil {
				return
			}
		case <-stop:
			return
		}
	}
}

// appendConns are a leader's connections of kind peers.KindAppend, to the members that answer its pings. All other members, and any whose
// connection has just failed, are served by Raft's own transport: so failover waits for no dial.
type appendConns struct {
	dial    func(raft.ServerAddress) (net.Conn, error)
	timeout time.Duration
	// meanwhile runs between a request and its response.
	meanwhile func(*raft.AppendEntriesRequest) error

	mu   sync.Mutex
	idle map[raft.ServerAddress]*appendConn // has a key for each such member; nil: not connected, or in use
}

// setMembers replaces the set of members that answer pings.
func (a *appendConns) setMembers(members []raft.ServerAddress) {
	a.mu.Lock()
	former := a.idle
	a.idle = map[raft.ServerAddress]*appendConn{}
	for _, m := range members {
		a.idle[m] = former[m]
		delete(former, m)
	}
	a.mu.Unlock()
	for _, c := range former {
		if c != nil {
			c.Close()
		}
	}
}

// call performs one AppendEntries, unless the member is not in that set.
func (a *appendConns) call(to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (tried bool, err error) {
	c, accepted := a.swap(to, nil)
	if !accepted {
		return false, nil
	}
	if c == nil {
		conn, err := a.dial(to)
		if err != nil {
			a.forget(to)
			return true, err
		}
		c = newAppendConn(conn)
	}
	if err := c.call(args, resp, timeoutFor(args, a.timeout), a.meanwhile); err != nil {
		c.Close()
		a.forget(to)
		return true, err
	}
	surplus, _ := a.swap(to, c)
	if surplus != nil {
		surplus.Close()
	}
	return true, nil
}

// swap exchanges c for the member's idle connection. For an unknown member it returns c and false.
func (a *appendConns) swap(member raft.ServerAddress, c *appendConn) (*appendConn, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	idle, known := a.idle[member]
	if !known {
		return c, false
	}
	a.idle[member] = c
	return idle, true
}

// forget drops a member until its next ping.
func (a *appendConns) forget(member raft.ServerAddress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.idle[member] == nil {
		delete(a.idle, member)
	}
}
