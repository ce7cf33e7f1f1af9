package main

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
)

// maxPayingP99 is what a reserved gate must keep in a rush.
const maxPayingP99 = time.Second

// rush is one overload of a site, and what it has shown.
type rush struct {
	proxy    frontProxy
	reserved bool

	admitted, ideal int     // buyers who got in, and how many the rate allows
	placed          float64 // newcomers per second
	proxyCores      float64
	lag             time.Duration // of the generator

	mu     sync.Mutex
	paying *hdrhistogram.Histogram // the requests of admitted buyers and webhooks
	failed int                     // of those
}

func newRush(proxy frontProxy, reserved bool) *rush {
	return &rush{proxy: proxy, reserved: reserved, paying: load.NewHistogram()}
}

func (r *rush) name() string {
	if r.reserved {
		return r.proxy.name + ", reserved gate"
	}
	return r.proxy.name + ", shared gates"
}

func (r *rush) notePaying(took time.Duration, served bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	load.Note(r.paying, took)
	if !served {
		r.failed++
	}
}

func (r *rush) p99() time.Duration {
	return time.Duration(load.Microseconds(r.paying, 99)) * time.Microsecond
}

// shortfall names the first check that has failed, or returns "". Shared gates promise nothing.
func (r *rush) shortfall() string {
	switch {
	case r.lag > maxCrowdLag:
		return "the generator fell behind"
	case !r.reserved:
		return ""
	case r.failed > 0:
		return "requests failed"
	case r.p99() > maxPayingP99:
		return "too slow"
	case float64(r.admitted) < fullShare*float64(r.ideal):
		return "too few admissions"
	}
	return ""
}

type overloadReport struct {
	capacity int // arrivals per second
	rushes   []*rush
	versions []string
}

func (o *overloadReport) table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %d arrivals/s at gates that can serve %d ", overloadFactor*o.capacity, o.capacity)
	b.WriteString("| failed requests of admitted buyers and webhooks | their p99, ms | admissions | new places/s | the proxy's cores |\n")
	b.WriteString("| --- | --- | --- | --- | --- | --- |\n")
	for _, r := range o.rushes {
		name := r.name()
		if r.lag > maxCrowdLag {
			name += " (invalid: the generator fell behind)"
		}
		fmt.Fprintf(&b, "| %s | %d of %d | %s | %d of %d | %.0f | %.2f |\n",
			name, r.failed, r.paying.TotalCount(), grouped(int(r.p99().Milliseconds())), r.admitted, r.ideal, r.placed, r.proxyCores)
	}
	fmt.Fprintf(&b, "\nVersions: %s.\n", strings.Join(o.versions, ", "))
	return b.String()
}

func (o *overloadReport) failedChecks() (err error) {
	for _, r := range o.rushes {
		if shortfall := r.shortfall(); shortfall != "" {
			err = errors.Join(err, fmt.Errorf("%s: %s", r.name(), shortfall))
		}
	}
	return err
}
