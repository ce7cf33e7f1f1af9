package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// replayingSource is a member that replays its log or, if standalone, a node whose reason may say so.
type replayingSource struct {
	pageSource
	standalone bool
}

func (s *replayingSource) Numbers() Numbers {
	n := s.pageSource.Numbers()
	n.Cluster.Replaying = true
	if s.standalone {
		n.Cluster = nil
	}
	return n
}

func TestPagesShowNoFigureOfAReplayAsFinal(t *testing.T) {
	for _, c := range []struct {
		standalone bool
		reason     string
		final      bool
	}{
		{false, peers.ReasonReplaying, false},
		{false, "no leader known", false},
		{true, peers.ReasonReplaying, false},
		{true, "", true},
	} {
		source := &replayingSource{standalone: c.standalone}
		source.set(c.reason)
		metrics := httptest.NewRecorder()
		registry := newRegistry(source, func() int { return 0 })
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/", nil))
		if shown := strings.Contains(metrics.Body.String(), metricPrefix+"highest_token"); shown != c.final {
			t.Errorf("%+v: the metrics have the highest token: %v", c, shown)
		}
		numbers := source.Numbers()
		if notice := newStatusPage(&numbers, c.final, c.reason).Notice; strings.Contains(notice, "not final") == c.final {
			t.Errorf("%+v: the notice is %q", c, notice)
		}
		if look := (liveSource{source: source}).Look(); look.Reason != c.reason {
			t.Errorf("%+v: the dashboard gives the reason %q", c, look.Reason)
		}
	}
}
