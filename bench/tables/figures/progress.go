package main

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const progressInterval = 10 * time.Second

// filled counts the reservations that the current step has created so far, which is what its long silences consist of.
var filled atomic.Int64

// withProgress runs a step, and names it on w when it begins and at every progressInterval.
func withProgress(w io.Writer, name string, step func() error) error {
	began := time.Now()
	filled.Store(0)
	_, _ = fmt.Fprintln(w, name)
	over := make(chan struct{})
	var reporter sync.WaitGroup
	defer reporter.Wait()
	defer close(over)
	reporter.Go(func() { // ends with step
		for tick := time.Tick(progressInterval); ; {
			select {
			case <-over:
				return
			case <-tick:
			}
			line := fmt.Sprint(name, ": ", time.Since(began).Round(time.Second))
			if count := filled.Load(); count > 0 {
				line += fmt.Sprint(", ", count, " reservations created")
			}
			_, _ = fmt.Fprintln(w, line)
		}
	})
	return step()
}
