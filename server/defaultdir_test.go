package server

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// home is where nodes keep their default directories.
type home struct {
	t    *testing.T
	path string
}

func (h home) settings(env string) settings.Settings {
	cfg, _, err := settings.Load(nil, append(strings.Fields(env), "HOME="+h.path, "ADMIN_BIND=off"))
	if err != nil {
		h.t.Fatal(err)
	}
	return cfg
}

func (h home) start(env string) *Server {
	h.t.Helper()
	s, err := Start(h.settings(env), slog.New(slog.DiscardHandler))
	if err != nil {
		h.t.Fatalf("%s: %v", env, err)
	}
	return s
}

// run starts and stops a node, and returns its directory.
func (h home) run(env string) string {
	h.t.Helper()
	s := h.start(env)
	stopAndUnlock(s)
	return s.settings.DataDir
}

// wantRefusal expects both a check and a start to name the directory that has the carts.
func (h home) wantRefusal(env, dir string) {
	h.t.Helper()
	cfg := h.settings(env)
	_, checked := Check(&cfg)
	s, started := Start(cfg, slog.New(slog.DiscardHandler))
	if started == nil {
		s.Stop()
	}
	for _, err := range []error{checked, started} {
		if !errors.Is(err, ErrCartsElsewhere) || !strings.Contains(err.Error(), "To keep them, start with --data-dir "+input.ShellWord(dir)) {
			h.t.Errorf("%s: %v", env, err)
		}
	}
}

// forgetAddress leaves a directory as release 1.20.0 has written it.
func (h home) forgetAddress(dir string) {
	if err := os.Remove(filepath.Join(dir, "http-address")); err != nil {
		h.t.Fatal(err)
	}
}

func TestAChangeOfBINDForgetsNoCarts(t *testing.T) {
	var at []string
	for _, port := range portPairs(t, 4) {
		at = append(at, fmt.Sprint("127.0.0.1:", port))
	}
	lockOnly := "BIND=" + at[0]
	both := lockOnly + " HTTP_BIND=" + at[1]
	httpOnly := "BIND=off HTTP_BIND=" + at[1]
	moved := "BIND=" + at[2] + " HTTP_BIND=" + at[1]
	neighbor := "BIND=off HTTP_BIND=" + at[3]
	for name, play := range map[string]func(home){
		"off or moved": func(h home) {
			dir := h.run(both)
			h.run(lockOnly)
			h.wantRefusal(httpOnly, dir)
			h.wantRefusal(moved, dir)
			h.run(httpOnly + " DATA_DIR=" + dir)
			h.run(both)
			h.run(neighbor)
		},
		"on, beside an earlier directory": func(h home) {
			h.run(lockOnly + " PERSIST=all")
			h.wantRefusal(both, h.run(httpOnly))
		},
		"off at an upgrade": func(h home) {
			dir := h.run(both)
			h.forgetAddress(dir)
			h.wantRefusal(httpOnly, dir)
		},
		"on at an upgrade": func(h home) {
			dir := h.run(httpOnly)
			h.forgetAddress(dir)
			h.wantRefusal(both, dir)
		},
		"an upgrade with unchanged settings": func(h home) {
			former := filepath.Dir(h.settings(both).DataDir) + "/node-" + portOf(at[1])
			h.forgetAddress(h.run(both))
			h.run(httpOnly + " DATA_DIR=" + former)
			h.run(both)
		},
		"a new node beside a running one of an earlier release": func(h home) {
			s := h.start(both)
			defer s.Stop()
			h.forgetAddress(s.settings.DataDir)
			h.run(neighbor)
		},
		"after the directory was moved away": func(h home) {
			dir := h.run(both)
			if err := os.Rename(dir, dir+".old"); err != nil {
				h.t.Fatal(err)
			}
			h.run(httpOnly)
		},
	} {
		t.Run(name, func(t *testing.T) { play(home{t, t.TempDir()}) })
	}
}

func TestTheLogNamesAConversionOnce(t *testing.T) {
	h, dir := home{t, t.TempDir()}, t.TempDir()
	for _, start := range []struct {
		env, persist string
		converts     bool
	}{{"", "tokens", false}, {"HTTP_BIND=127.0.0.1:0", "all", true}, {"", "all", false}} {
		log := &sharedLog{}
		s, err := Start(h.settings(start.env+" BIND=127.0.0.1:0 DATA_DIR="+dir), slog.New(slog.NewTextHandler(log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		stopAndUnlock(s)
		if converts := log.count("converted the data directory to PERSIST=all") == 1; converts != start.converts || log.count("persist="+start.persist) != 1 {
			t.Errorf("%+v: the log is\n%s", start, &log.text)
		}
	}
}

// sharedLog collects a node's log.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) count(words string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), words)
}
