package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// buildServer must run within a test: the test cache does not notice the prebuilt program if TestMain looks for it.
var buildServer func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "supervisor-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	buildServer = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.Product, dir) })
	testenv.Clear()
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testConfig(t *testing.T, dataDir string) (cfg Config, warnings *strings.Builder) {
	program, err := buildServer()
	must(t, err)
	warnings = new(strings.Builder)
	return Config{
		Semaphore: "door",
		Visit:     time.Minute,
		Program:   program,
		DataDir:   dataDir,
		Log:       slog.New(slog.DiscardHandler),
		Warnf:     func(format string, args ...any) { fmt.Fprintf(warnings, format+"\n", args...) },
		ServerLog: t.Output(),
	}, warnings
}

type running struct {
	*Supervisor
	Stop func()
}

func start(t *testing.T, cfg Config) running {
	t.Helper()
	s, err := New(t.Context(), cfg)
	must(t, err)
	stop := sync.OnceFunc(func() {
		s.Stop()
		s.Close()
	})
	t.Cleanup(stop)
	must(t, s.Start(t.Context()))
	return running{s, stop}
}

func (r running) sale(t *testing.T) reservation.Sale {
	t.Helper()
	sale, err := r.admin.Semaphore(t.Context(), r.cfg.Semaphore)
	must(t, err)
	return sale
}

func (r running) join(t *testing.T) {
	t.Helper()
	_, err := r.Client.Create(t.Context(), reservation.NewID(), reservation.Request{Semaphore: r.cfg.Semaphore, Lease: time.Minute})
	must(t, err)
}

func wantWarning(t *testing.T, warnings *strings.Builder, text string) {
	t.Helper()
	if !strings.Contains(warnings.String(), text) {
		t.Errorf("no warning %q in:\n%s", text, warnings)
	}
	warnings.Reset()
}

func TestFlagsOfAnotherSemaphoreAreNotTakenAsApplied(t *testing.T) {
	t.Parallel()
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Controls.Rate = "5/s"
	s := start(t, cfg)
	must(t, s.admin.SetSemaphore(t.Context(), "side", reservation.Controls{Capacity: new(9), Rate: "1/m"}))
	s.Stop()

	cfg.Semaphore = "side"
	if rate := start(t, cfg).sale(t).Rate; rate != "5/s" {
		t.Errorf("the rate is %q", rate)
	}
}

func TestFlagsOfAnotherServerAreNotTakenAsApplied(t *testing.T) {
	t.Parallel()
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Controls.Rate = "5/s"
	start(t, cfg).Stop()

	otherCfg, _ := testConfig(t, t.TempDir())
	otherCfg.Controls.Rate = "1/m"
	other := start(t, otherCfg)
	cfg.Cluster, cfg.Admin = other.own.api, other.own.admin
	cfg.CookieSecrets = other.CookieSecrets[0]
	cfg.ClientToken, cfg.AdminToken = other.cfg.ClientToken, other.cfg.AdminToken
	if rate := start(t, cfg).sale(t).Rate; rate != "5/s" {
		t.Errorf("the rate is %q", rate)
	}
}

func TestOpeningThatIsNotAppliedGetsAWarning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg, warnings := testConfig(t, dir)
	hour := time.Now().Add(time.Hour).Truncate(time.Second)
	restart := func(at time.Time) running {
		cfg.OpenAt, cfg.Controls.OpenAt = at.Format(time.RFC3339), at
		return start(t, cfg)
	}
	wantOpening := func(s running, want time.Time, warning string) {
		t.Helper()
		if got := s.sale(t).OpenAt; !got.Equal(want) {
			t.Errorf("the opening is at %v, want %v", got, want)
		}
		wantWarning(t, warnings, warning)
	}

	s := restart(hour)
	s.join(t)
	postponed := hour.Add(time.Hour)
	must(t, s.admin.SetSemaphore(t.Context(), "door", reservation.Controls{OpenAt: postponed}))
	s.Stop()

	s = restart(hour)
	wantOpening(s, postponed, "has not changed since the last start")
	s.Stop()

	must(t, os.Remove(filepath.Join(dir, gatedir.StateFile)))
	s = restart(hour)
	wantOpening(s, postponed, "no data directory has the flags")
	s.Stop()

	s = restart(hour.Add(-3 * time.Hour))
	wantOpening(s, postponed, "check its time zone")
	must(t, s.admin.PauseSemaphore(t.Context(), "door"))
	s.Stop()

	cfg.Shuffle = true
	s = restart(hour.Add(2 * time.Hour))
	wantOpening(s, hour.Add(2*time.Hour), "the draw cannot be switched")
	must(t, s.admin.SetSemaphore(t.Context(), "door", reservation.Controls{OpenNow: true}))
	s.Stop()

	wantOpening(restart(hour), time.Time{}, "this sale has already opened")
}

func TestLostServerDirectoryIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg, warnings := testConfig(t, dir)
	start(t, cfg).Stop()
	start(t, cfg).Stop()
	if strings.Contains(warnings.String(), "is gone") {
		t.Errorf("ordinary starts warn: %s", warnings)
	}
	must(t, os.RemoveAll(filepath.Join(dir, gatedir.ServerDir)))
	start(t, cfg)
	wantWarning(t, warnings, "is gone, so the queue and the controls are lost")
}

func TestDataDirIsOneDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	for given, want := range map[string]string{"~/gate": home + "/gate", home + "/sale #2": home + "/sale #2"} {
		cfg, _ := testConfig(t, given)
		cfg.AdminToken = "a-given-admin-token"
		s := start(t, cfg)
		for _, name := range []string{gatedir.SecretFile, gatedir.StateFile, "server/raft", gatedir.AuditDir} {
			if _, err := os.Stat(filepath.Join(want, name)); err != nil {
				t.Error(err)
			}
		}
		access, err := gatedir.ReadAccess(given)
		if err != nil || access != (gatedir.Access{Admin: s.Dashboard(), Token: cfg.AdminToken}) {
			t.Errorf("%s: the access is %+v, %v", given, access, err)
		}
		s.Stop()
		if _, err := os.Stat(filepath.Join(want, gatedir.AccessFile)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the given token outlasts the gate: %v", given, err)
		}
	}
	strays, _ := filepath.Glob("*")
	inHome, _ := filepath.Glob(home + "/*")
	if len(strays) > 0 || len(inHome) != 2 {
		t.Errorf("the working directory has %q, and the home %q", strays, inHome)
	}
}
