// Package turn defines what bench/tables/clients asks of its drivers, and runs the callers of those that are written in Go.
//
// A driver takes the name of a library as its argument, and reads one [Order] from each line of its input. Each caller repeats the
// order's operation until the time is up, and at least once. The driver then prints a [Tally] on one line. It exits at any error.
// The drivers in other languages repeat the constants of this package.
package turn

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Operations of an order.
const (
	Hold    = "hold"   // acquires and releases the key seat-CALLER
	Hot     = "hot"    // holds the key "hot" for Work, and then waits for Pause
	Cart    = "cart"   // takes and releases CartSeats keys at once
	Permit  = "permit" // takes and returns a permit of Semaphore
	SeatMap = "map-"   // is followed by a number of seats; reads them, and checks in one pass that half are taken
	Pick    = "pick"   // takes the first CartSeats adjacent free keys of Candidates, and releases them
)

// Terms of the operations.
const (
	Lease     = 30 * time.Second // also the longest wait
	Work      = time.Millisecond
	Pause     = 2 * time.Millisecond
	Poll      = 100 * time.Millisecond // of a lock on Redis that has no default
	Semaphore = "checkout"
	CartSeats = 4
	RowSeats  = 40
)

// Keys returns the keys PREFIX-0, PREFIX-1 and so on. The prefix of a cart is "cart", and that of the seat map "map".
func Keys(prefix string, count int) []string {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = prefix + "-" + strconv.Itoa(i)
	}
	return keys
}

// Candidates returns the 1,000 keys of a pick, in rows of RowSeats. In the first 12 rows, every second seat is held.
func Candidates() []string { return append(Keys("map", 12*RowSeats), Keys("pick", 13*RowSeats)...) }

// Order is one turn of one library. Its line is "OPERATION CALLERS SECONDS HOST:PORT".
type Order struct {
	Operation string
	Callers   int
	Seconds   float64
	Address   string
}

func (o Order) String() string {
	return fmt.Sprintf("%s %d %f %s", o.Operation, o.Callers, o.Seconds, o.Address)
}

// ParseOrder reads the line of an order.
func ParseOrder(line string) (o Order, err error) {
	_, err = fmt.Sscan(line, &o.Operation, &o.Callers, &o.Seconds, &o.Address)
	return o, err
}

// Tenure is one hold of the hot key. Its instants are in seconds, on a monotonic clock that all callers of a turn share.
type Tenure struct{ Called, Granted, Done float64 }

// Tally is the result of a turn. Its line has the number of operations, followed by the three instants of each tenure.
type Tally struct {
	Operations int
	Tenures    []Tenure
}

func (t Tally) String() string {
	line := []byte(strconv.Itoa(t.Operations))
	for _, tenure := range t.Tenures {
		line = fmt.Appendf(line, " %.9f %.9f %.9f", tenure.Called, tenure.Granted, tenure.Done)
	}
	return string(line)
}

// ParseTally reads the line of a tally.
func ParseTally(line string) (Tally, error) {
	var t Tally
	words := strings.NewReader(strings.TrimSpace(line))
	_, err := fmt.Fscan(words, &t.Operations)
	for err == nil && words.Len() > 0 {
		var tenure Tenure
		_, err = fmt.Fscan(words, &tenure.Called, &tenure.Granted, &tenure.Done)
		t.Tenures = append(t.Tenures, tenure)
	}
	if err != nil {
		return Tally{}, fmt.Errorf("%.200q is no tally: %w", line, err)
	}
	return t, nil
}

// Run has each caller of an order repeat an operation, which returns its tenure if the key is hot.
func Run(o Order, operation func(caller int) ([]Tenure, error)) (Tally, error) {
	until := time.Now().Add(time.Duration(o.Seconds * float64(time.Second)))
	tallies := make([]Tally, o.Callers)
	failures := make([]error, o.Callers)
	var callers sync.WaitGroup
	for caller := range o.Callers {
		callers.Go(func() { // ends at until, or at its first error
			tally := &tallies[caller]
			for failures[caller] == nil && (tally.Operations == 0 || time.Now().Before(until)) {
				var tenures []Tenure
				tenures, failures[caller] = operation(caller)
				tally.Operations++
				tally.Tenures = append(tally.Tenures, tenures...)
				if o.Operation == Hot {
					time.Sleep(Pause)
				}
			}
		})
	}
	callers.Wait()
	var total Tally
	for _, tally := range tallies {
		total.Operations += tally.Operations
		total.Tenures = append(total.Tenures, tally.Tenures...)
	}
	return total, errors.Join(failures...)
}
