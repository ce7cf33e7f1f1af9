package server

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/logqueue"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// stuck is a log that takes nothing until it is let go.
type stuck struct {
	bytes.Buffer // touched by the log's goroutine alone until end has returned true
	entered, let chan struct{}
}

func (s *stuck) Write(p []byte) (int, error) {
	select {
	case s.entered <- struct{}{}:
	default:
	}
	<-s.let
	return s.Buffer.Write(p)
}

// Whoever logs goes on though nobody reads; what was too much is told of; what has been logged before the end is written.
func TestLogNeverWaits(t *testing.T) { synctest.Test(t, logNeverWaits) }

func logNeverWaits(t *testing.T) {
	cfg, _, err := settings.Load(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &stuck{entered: make(chan struct{}, 1), let: make(chan struct{})}
	log, end := OpenLog(&cfg, w)
	log.Info("first")
	synctest.Wait()
	select {
	case <-w.entered: // it is with w: nothing else waits
	default:
		t.Error("the first line is not written")
	}
	for range logqueue.Backlog + 3 {
		log.Info("more")
	}
	close(w.let)
	if !end() {
		t.Fatal("the lines are not written")
	}
	if got := strings.Count(w.String(), "msg=more"); got != logqueue.Backlog || !strings.Contains(w.String(), "lines=3") {
		t.Errorf("%d lines, want %d and a word about 3: %.300s", got, logqueue.Backlog, w.String())
	}
}

func TestEndOfLogDoesNotWaitForEver(t *testing.T) { synctest.Test(t, endOfLogDoesNotWait) }

func endOfLogDoesNotWait(t *testing.T) {
	cfg, _, err := settings.Load(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	r, w := io.Pipe() // takes nothing without a reader
	defer r.Close()
	log, end := OpenLog(&cfg, w)
	log.Info("unread")
	begin := time.Now()
	if end() {
		t.Error("end says that the line is written")
	}
	if took := time.Since(begin); took != logqueue.EndTimeout {
		t.Errorf("end took %v, want %v", took, logqueue.EndTimeout)
	}
}
