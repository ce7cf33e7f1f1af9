package deploy

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/settings"
)

// onlyMatch returns the first group of a pattern that must match a file exactly once.
func onlyMatch(t *testing.T, file, pattern string) string {
	t.Helper()
	matches := regexp.MustCompile("(?m)"+pattern).FindAllSubmatch(read(t, file), -1)
	if len(matches) != 1 {
		t.Fatalf("%s: %d matches of %s, want 1", file, len(matches), pattern)
	}
	return string(matches[0][1])
}

func TestRolloutOutlastsTheDNSCache(t *testing.T) {
	if n, _ := strconv.Atoi(onlyMatch(t, "kubernetes.yaml", `^  minReadySeconds: (\d+)$`)); n <= 30 {
		t.Errorf("minReadySeconds is %d, but CoreDNS caches for 30 s", n)
	}
}

func TestImageUsesItsVolume(t *testing.T) {
	for override, want := range map[string]string{"": onlyMatch(t, "Dockerfile", `^VOLUME (.*)`), "DATA_DIR=": ""} {
		if s, _, err := settings.Load([]string{"--config", "image.conf"}, []string{"ALLOW_OPEN=true", override}); err != nil || s.DataDir != want {
			t.Errorf("with %q: DATA_DIR is %q (%v), want %q", override, s.DataDir, err, want)
		}
	}
}

func TestComposeBuildsOnce(t *testing.T) {
	if indent := onlyMatch(t, "compose.yaml", `^( +)build:`); len(indent) != 4 {
		t.Error("build is shared by all services")
	}
}

func TestUnitHasNoStartLimit(t *testing.T) {
	if got := onlyMatch(t, "ticketingd.service", `^\[Unit\][^\[]*^StartLimitIntervalSec=(.*)`); got != "0" {
		t.Errorf("StartLimitIntervalSec is %s, want 0", got)
	}
}

func TestUnitReloadsWithoutProcps(t *testing.T) {
	script := onlyMatch(t, "ticketingd.service", `^ExecReload=/bin/sh -c '(.*)'$`)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	reload := exec.CommandContext(ctx, "/bin/sh", "-c", strings.ReplaceAll(script, "${MAINPID}", strconv.Itoa(os.Getpid())))
	reload.Env = []string{"PATH=" + t.TempDir()}
	if out, err := reload.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	select {
	case <-hangup:
	case <-ctx.Done():
		t.Error("no SIGHUP arrived")
	}
}

// The probe selects the pods of ticketing-http, so it must not fail on all while one joins. Only the members' Service may ignore it.
func TestServicesSurviveAJoiningMember(t *testing.T) {
	if path := onlyMatch(t, "kubernetes.yaml", `readinessProbe: \{httpGet: \{path: (.*), port: admin\}`); path != `"/readyz?of=self"` {
		t.Errorf("the readiness probe asks for %s", path)
	}
	const service = `^kind: Service\nmetadata:\n  name: (.*)\n(?:(?: |spec:).*\n)*  publishNotReadyAddresses: true`
	if name := onlyMatch(t, "kubernetes.yaml", service); name != "ticketing" {
		t.Errorf("the Service %s publishes pods that are not ready", name)
	}
}

// A member that waits for its disk is not ready, and may not listen yet. Nothing that can kill it may depend on either.
func TestNoProbeKillsAMemberThatWaitsForItsDisk(t *testing.T) {
	for _, c := range []struct{ file, pattern, want string }{
		{"kubernetes.yaml", `livenessProbe: \{httpGet: \{path: (.*), port: admin\}`, "/healthz"},
		{"kubernetes.yaml", `startupProbe: .*port: admin\}, (.*)\}`, "periodSeconds: 1, failureThreshold: 86400"},
		{"ticketingd.service", `^(?:TimeoutStartSec|WatchdogSec)=(.*)`, "infinity"},
		{"Dockerfile", `^HEALTHCHECK .*(--start-period.*)`, `--start-period=24h CMD ["/ticketing", "status", "--live"]`},
	} {
		if got := onlyMatch(t, c.file, c.pattern); got != c.want {
			t.Errorf("%s has %s, want %s", c.file, got, c.want)
		}
	}
}
