package gate

import (
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ticketing-go/ticketing/gate/internal/load"
	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

const metricsPrefix = "ticketing_gate_"

type metrics struct {
	registry   *prometheus.Registry
	registerer prometheus.Registerer // adds the prefix and the labels

	open, admitted, crawler, observed          prometheus.Counter // requests that pass
	navigation, unsent, refused, poll, invalid prometheus.Counter // requests that the gate answers
	health, preflight                          prometheus.Counter

	overloaded, shopErrors prometheus.Counter
	queue                  queue.Metrics
	load                   load.Metrics
}

func newMetrics() *metrics {
	m := newLabeledMetrics(nil)
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// newLabeledMetrics leaves out the metrics of the process.
func newLabeledMetrics(labels prometheus.Labels) *metrics {
	registry := prometheus.NewRegistry()
	registerer := prometheus.WrapRegistererWithPrefix(metricsPrefix, prometheus.WrapRegistererWith(labels, registry))
	factory := promauto.With(registerer)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return factory.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	requests := factory.NewCounterVec(prometheus.CounterOpts{Name: "requests_total", Help: "Requests, by outcome."}, []string{"outcome"})
	return &metrics{
		registry:   registry,
		registerer: registerer,
		open:       requests.WithLabelValues("open"),
		admitted:   requests.WithLabelValues("admitted"),
		crawler:    requests.WithLabelValues("crawler"),
		observed:   requests.WithLabelValues("observed"),
		navigation: requests.WithLabelValues("navigation"),
		unsent:     requests.WithLabelValues("unsent"),
		refused:    requests.WithLabelValues("refused"),
		poll:       requests.WithLabelValues("poll"),
		invalid:    requests.WithLabelValues("invalid"),
		health:     requests.WithLabelValues("health"),
		preflight:  requests.WithLabelValues("preflight"),
		overloaded: counter("overloaded_total", "Requests that were not forwarded because too many were in progress."),
		shopErrors: counter("shop_errors_total", "Forwarded requests to which the shop did not respond."),
		queue: queue.Metrics{
			Joins:        counter("joins_total", "Successful requests to join the queue."),
			Admissions:   counter("admissions_total", "Cookies that this gate has marked as admitted."),
			ServerErrors: counter("server_errors_total", "Joins and polls that the Ticketing server did not serve."),
			ServerUp:     gauge("server_up", "Whether the last read of the semaphore succeeded."),
			Waiting:      gauge("waiting", "Waiters of the semaphore, through all gates."),
			Inside:       gauge("inside", "Held and offered permits of the semaphore, through all gates."),
		},
		load: load.Metrics{
			Responses: counter("shop_responses_total", "Requests of admitted buyers that have ended, without assets and open paths."),
			Failures:  counter("shop_failures_total", "Requests of admitted buyers that got a 5xx or 429, lost their connection or took too long."),
			Seconds:   counter("shop_response_seconds_total", "Total response time of the requests of admitted buyers that did not fail."),
		},
	}
}

// observe adds a gauge whose value is read at each scrape.
func (m *metrics) observe(name, help string, value func() float64) {
	m.registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
}

// observeCodes exports the counts also without the flags, so that an alert can find the gate that lacks one.
func (m *metrics) observeCodes(presale, staff *queue.List) {
	m.observe("codes", "Codes that may join; 0 without --codes.", func() float64 { return float64(presale.Len()) })
	m.observe("staff_codes", "Codes that pass without a place.", func() float64 { return float64(staff.Len()) })
	m.observe("codes_stale", "Whether a file of codes is broken, so that its previous list stays in force.", func() float64 {
		return truth(presale.IsStale() || staff.IsStale())
	})
}

// observeLag exports a figure of the process, which therefore has no room.
func (m *metrics) observeLag(lag *pace.Lag) {
	opts := prometheus.CounterOpts{Name: "behind_seconds_total", Help: "Time in which requests had to wait for the gate's CPU."}
	m.registerer.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return lag.Behind().Seconds() }))
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// monitoring serves metrics and health checks. Readiness ignores the server and the shop: a load balancer that removed every gate
// during an outage would lock out the admitted buyers too.
func (g *Gate) monitoring() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(g.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if g.isLeaving() {
			http.Error(w, "stopping", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}
