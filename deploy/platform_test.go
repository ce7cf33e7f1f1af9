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

	"github.com/ticketing-go/ticketing/internal/settings"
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

// Members must find each other before they are ready, but clients must reach only ready ones.
func TestOnlyTheHeadlessServiceIgnoresReadiness(t *testing.T) {
	type object struct {
		Kind string
		Spec struct {
			ClusterIP string `yaml:"clusterIP"`
			NotReady  bool   `yaml:"publishNotReadyAddresses"`
		}
	}
	for i, o := range decodeAll[object](t, string(read(t, "kubernetes.yaml"))) {
		if isHeadless := o.Spec.ClusterIP == "None"; o.Kind == "Service" && o.Spec.NotReady != isHeadless {
			t.Errorf("object %d: %+v", i, o)
		}
	}
}

// A member that waits for its disk may not listen yet, and nothing may kill it for that.
func TestNothingKillsAMemberThatWaitsForItsDisk(t *testing.T) {
	startup := find(t, string(read(t, "kubernetes.yaml")), "StatefulSet", "ticketing").Spec.Template.Spec.Containers[0].Startup
	image, _ := time.ParseDuration(onlyMatch(t, "Dockerfile", `^HEALTHCHECK .*--start-period=(\S+)`))
	if pod := time.Duration(startup.Period*startup.Failures) * time.Second; min(pod, image) < 24*time.Hour {
		t.Errorf("a pod has %v to start, and a container %v; want a day", pod, image)
	}
	if limit := onlyMatch(t, "ticketingd.service", `^(?:TimeoutStartSec|WatchdogSec)=(.*)`); limit != "infinity" {
		t.Errorf("the unit has %s to start", limit)
	}
}
