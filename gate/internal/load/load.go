// Package load times the shop's responses to admitted buyers, and reports them to the server, whose
// brake admits fewer while the shop is slow.
//
// The danger is to blame the shop for a buyer, and so to stop a healthy sale. A slow upload or reader
// therefore adds no time (timing.go), and no single visit can set off the brake (meter.go).
package load

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/internal/loadterms"
)

// brakeWarnInterval is the least time between two warnings about the brake, whose states last for minutes.
const brakeWarnInterval = time.Minute

// Options describe the reports of one room.
type Options struct {
	Semaphore   string
	Slow        time.Duration // the mean response time above which fewer are admitted; 0 for no brake
	Blind       bool          // the gate sees none of the shop's responses
	CallTimeout time.Duration

	Metrics Metrics
	Faults  *pace.Log
	Now     func() time.Time
}

// Metrics count the timed requests, those that failed, and the time of the others.
type Metrics struct{ Responses, Failures, Seconds prometheus.Counter }

// Check rejects a Slow that could have no effect.
func (opts Options) Check() error {
	switch {
	case opts.Slow == 0:
		return nil
	case opts.Slow < loadterms.MinSlow || opts.Slow > loadterms.MaxSlow:
		return fmt.Errorf("--slow must be between %v and %vh", loadterms.MinSlow, loadterms.MaxSlow.Hours())
	case opts.Blind:
		return errors.New("--slow needs --shop, because a forward-auth gate sees none of the shop's responses")
	}
	return nil
}

// Reporter passes what its transports have timed to the server, the metrics and the log.
type Reporter struct {
	opts   Options
	client *reservation.Client
	meter  *meter

	base float64 // the leader's latest
}

// NewReporter returns a reporter that has timed nothing.
func NewReporter(client *reservation.Client, opts Options) *Reporter {
	return &Reporter{opts: opts, client: client, meter: newMeter(opts.Slow, opts.Now)}
}

// Transport returns a transport that times the requests of the visit with that ID.
func (l *Reporter) Transport(next http.RoundTripper, visit uint64) http.RoundTripper {
	return timedTransport{next: next, meter: l.meter, visit: visit}
}

// Report sends what has been timed since the previous call. One goroutine calls it every ReportInterval.
func (l *Reporter) Report(ctx context.Context) {
	r := l.meter.report()
	l.opts.Metrics.Responses.Add(float64(r.Responses))
	l.opts.Metrics.Failures.Add(float64(r.Failures))
	l.opts.Metrics.Seconds.Add(r.Time.Seconds())
	if r.Failures > 0 {
		l.opts.Faults.Warn("the shop is failing requests of admitted buyers", "failures", r.Failures, "responses", r.Responses)
	}

	call, cancel := context.WithTimeout(ctx, l.opts.CallTimeout)
	defer cancel()
	r.Base = l.base
	r.Blind = l.opts.Blind
	admission, err := l.client.ReportLoad(call, l.opts.Semaphore, r)
	if err == nil {
		l.base = admission.Base
	}
	if l.opts.Slow > 0 && ctx.Err() == nil {
		l.explainBrake(admission, err)
	}
}

func (l *Reporter) explainBrake(a reservation.Admission, err error) {
	switch {
	case err != nil:
		l.warnOfBrake("the brake gets no reports from this gate", "error", err)
	case a.Limit == 0:
		l.warnOfBrake("--slow has no effect until the semaphore has a rate")
	case a.Starved:
		l.warnOfBrake("the shop has been slow for five minutes although few are admitted; is --slow too low?", "slow", l.opts.Slow)
	case a.Braking:
		l.warnOfBrake("the brake is holding admissions below the rate", "per_minute", int(60*a.Limit+0.5))
	}
}

func (l *Reporter) warnOfBrake(message string, attributes ...any) {
	l.opts.Faults.WarnEvery(brakeWarnInterval, message, attributes...)
}
