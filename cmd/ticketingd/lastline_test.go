package main

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// At this level, the error of the start is the only line, so no backlog shows that the pipe is full.
func TestAFailedStartEndsAlthoughNobodyReadsItsError(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	reader, writer := io.Pipe()
	defer func() { _ = reader.Close() }()
	environ := []string{"BIND=127.0.0.1:0", "ADMIN_BIND=", "LOG_LEVEL=error", "AUDIT_DIR=" + os.Args[0]}
	// The channel has room for the one result, and the goroutine ends with the pipe at the latest.
	exited := make(chan int, 1)
	go func() { exited <- run(nil, environ, io.Discard, writer) }()
	select {
	case code := <-exited:
		if code != 1 {
			t.Errorf("the exit code is %d", code)
		}
	case <-time.After(realtime.Hang):
		t.Error("the node waits for the reader of its log")
	}
}
