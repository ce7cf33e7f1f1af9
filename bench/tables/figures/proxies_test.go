package main

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/rehearse"
)

func TestTheManualsConfigurationsCanBeAdapted(t *testing.T) {
	t.Chdir("../../..")
	for _, proxy := range frontProxies {
		var m manual
		same := maps.Equal(proxy.configure(&m, false), proxy.configure(&m, true))
		if same || m.err != nil {
			t.Errorf("%s: the same with and without a reserved gate: %v; %v", proxy.name, same, m.err)
		}
	}
	o := tlsOpening{tlsScale: wholeTLS}
	files, err := o.configure([]daemon.Ports{{Client: 443}})
	for _, want := range []string{"worker_processes 3;", "worker_connections 19166;", ":443 ssl"} {
		if err != nil || !strings.Contains(files["nginx.conf"], want) {
			t.Errorf("%v, or no %q in\n%s", err, want, files["nginx.conf"])
		}
	}
}

func TestOnlyBoundsAreShrunk(t *testing.T) {
	got := shrinkBounds("127.0.0.1:8080 max_conns=512; keepalive 1024; keepalive 120s; maxconn 2")
	if want := "127.0.0.1:8080 max_conns=8; keepalive 16; keepalive 120s; maxconn 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// isFailure reports whether err is the one failure that ends in want. An empty want stands for none.
func isFailure(err error, want string) bool {
	if err == nil || want == "" {
		return err == nil && want == ""
	}
	return strings.HasSuffix(err.Error(), want) && !strings.Contains(err.Error(), "\n")
}

func TestEachCheckOfARushCanFail(t *testing.T) {
	for want, spoil := range map[string]func(*rush){
		"":                          func(*rush) {},
		"requests failed":           func(r *rush) { r.notePaying(time.Millisecond, false) },
		"too slow":                  func(r *rush) { r.notePaying(2*time.Second, true) },
		"too few admissions":        func(r *rush) { r.admitted-- },
		"the generator fell behind": func(r *rush) { r.lag = time.Minute },
	} {
		r := newRush(nginxProxy, true)
		r.admitted, r.ideal = 23, 25
		spoil(r)
		report := overloadReport{rushes: []*rush{r}}
		if err := report.failedChecks(); !isFailure(err, want) {
			t.Errorf("want %q, got %v", want, err)
		}
		if marked := strings.Contains(report.table(), "invalid"); marked != (r.lag > 0) {
			t.Errorf("%q: only a run whose generator fell behind is invalid, got\n%s", want, report.table())
		}
	}
}

func TestEachCheckOfAnOpeningWithTLSCanFail(t *testing.T) {
	using := func(cpu time.Duration) *tlsOpening {
		o := &tlsOpening{tlsScale: quickTLS, drills: []rehearse.RoomOutcome{{Passed: true, Connections: quickTLS.buyers}}}
		for i := range o.readings {
			o.readings[i] = siteReading{at: time.Unix(int64(i), 0), proxyCPU: time.Duration(i) * cpu}
		}
		return o
	}
	for _, c := range []struct {
		row, failure string
		spoil        func(*tlsOpening)
	}{
		{"waits | 0.20 |", "", func(*tlsOpening) {}},
		{"buyer | 2.00 |", "handshakes per buyer", func(o *tlsOpening) { o.drills[0].Connections *= 2 }},
		{"not pass | 1 |", "did not pass", func(o *tlsOpening) { o.drills[0].Passed = false }},
	} {
		kept := using(time.Second / 5)
		c.spoil(kept)
		if table := kept.table(); !strings.Contains(table, c.row) {
			t.Errorf("want %q in\n%s", c.row, table)
		}
		if err := kept.figures().check(); !isFailure(err, c.failure) {
			t.Errorf("want %q, got %v", c.failure, err)
		}
	}
}
