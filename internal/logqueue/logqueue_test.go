package logqueue

import (
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowReader takes a while for each write.
type slowReader struct {
	strings.Builder
	delay time.Duration
}

func (r *slowReader) Write(text []byte) (int, error) {
	time.Sleep(r.delay)
	return r.Builder.Write(text)
}

func queueTo(out io.Writer) *Writer { return New(out, slog.New(slog.NewTextHandler(out, nil))) }

func TestEachLineIsWrittenOrCounted(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Microsecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const writes, last = 2 * Backlog, "the cause\n"
			reader := &slowReader{delay: delay}
			w := queueTo(reader)
			for range writes {
				fmt.Fprint(w, "event\nevent\n")
			}
			w.EndWith(last)

			lines := strings.Count(reader.String(), "event\n")
			for line := range strings.Lines(reader.String()) {
				if _, count, isNotice := strings.Cut(line, " lines="); isNotice {
					dropped, _ := strconv.Atoi(strings.TrimSpace(count)) // the total shows an error
					lines += dropped
				}
			}
			if lines != 2*writes || !strings.HasSuffix(reader.String(), last) {
				t.Errorf("with a delay of %v, %d of %d lines are accounted for in:\n%s", delay, lines, 2*writes, reader)
			}
		})
	}
}

func TestTheLastLineDoesNotWaitForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, out := io.Pipe()
		defer func() { _ = reader.Close() }()
		w := queueTo(out)
		fmt.Fprintln(w, "unread")
		began := time.Now()
		w.EndWith("the cause\n")
		if took := time.Since(began); took != EndTimeout+LastLineTimeout {
			t.Errorf("the end took %v", took)
		}
	})
}
