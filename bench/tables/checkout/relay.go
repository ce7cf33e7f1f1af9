package main

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// maxChunksInFlight is more reads than any client pipelines within one delay.
const maxChunksInFlight = 256

// network stands for the distance to the servers. It delays what clients send, and passes responses on at once.
type network struct {
	delay     atomic.Int64 // in nanoseconds
	listeners []net.Listener
}

// route returns an address that leads to target. It adds each request that follows a response to roundTrips.
func (n *network) route(target string, roundTrips *atomic.Int64) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	n.listeners = append(n.listeners, listener)
	go func() { // ends with close
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go n.relay(client, target, roundTrips) // ends when either side closes
		}
	}()
	return listener.Addr().String(), nil
}

func (n *network) close() {
	for _, listener := range n.listeners {
		listener.Close()
	}
}

type chunk struct {
	data []byte
	due  time.Time
}

// relay reports a failure by closing the client's connection.
func (n *network) relay(client net.Conn, target string, roundTrips *atomic.Int64) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	chunks := make(chan chunk, maxChunksInFlight)
	defer close(chunks)
	go func() { // ends when chunks is closed
		_ = deliver(chunks, server)
		server.Close()
		for range chunks {
		}
	}()
	responses := &notingWriter{to: client}
	go func() { // ends when either side closes
		_, _ = io.Copy(responses, server)
		client.Close()
	}()
	buffer := make([]byte, 32<<10)
	for {
		size, err := client.Read(buffer)
		if err != nil {
			return
		}
		responded := responses.written.Swap(false)
		if responded {
			roundTrips.Add(1)
		}
		chunks <- chunk{bytes.Clone(buffer[:size]), time.Now().Add(time.Duration(n.delay.Load()))}
	}
}

type notingWriter struct {
	to      io.Writer
	written atomic.Bool
}

func (w *notingWriter) Write(data []byte) (int, error) {
	w.written.Store(true)
	return w.to.Write(data)
}

// deliver writes each chunk when it is due. It waits on a timerfd, because an idle Go program rounds its own timers up to 1 ms.
func deliver(chunks <-chan chunk, server io.Writer) error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return err
	}
	timer := os.NewFile(uintptr(fd), "timer")
	defer func() { _ = timer.Close() }()
	var expirations [8]byte
	for c := range chunks {
		wait := max(time.Until(c.due), time.Nanosecond) // zero would disarm the timer
		if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(wait))}, nil); err != nil {
			return err
		}
		if _, err := timer.Read(expirations[:]); err != nil {
			return err
		}
		if _, err := server.Write(c.data); err != nil {
			return err
		}
	}
	return nil
}
