package php

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestFlappingAddressIsLoggedOncePerQuietTime(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	var requests atomic.Int64
	address := s.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%3 == 0 {
			s.Routes.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"code":"no_leader\nforged"}`)
	}))
	s.Env = append(s.Env, "FLAPPING_URL="+address)
	line := "Ticketing: " + address + " has stopped answering: HTTP 503 no_leader?forged\n"
	_, log := s.Run("testdata/failover.php")
	if want := line + "free\nfree\n" + line + "free\n"; log != want {
		t.Errorf("the log is %q, want %q", log, want)
	}
}

// failingOver returns a function that makes a web request past a dead member, and checks how many lines the log then has.
func failingOver(t *testing.T, temporary string) func(lines int) {
	s := newShop(t)
	logFile := filepath.Join(t.TempDir(), "log")
	s.Env = append(s.Env, "LOG_FILE="+logFile)
	s.Flags = append(s.Flags, "-d", "sys_temp_dir="+temporary)
	get := s.serveProgram("testdata/failover.php")
	return func(lines int) {
		t.Helper()
		if page := get(""); page != "free" {
			t.Fatalf("the page says %q, want free", page)
		}
		log, err := os.ReadFile(logFile)
		must(t, err)
		if got := strings.Count(string(log), "Ticketing: leaving http://127.0.0.1:1 for the next address: "); got != lines {
			t.Fatalf("the log has %d such lines, want %d:\n%s", got, lines, log)
		}
	}
}

func TestWebRequestsShareOneLine(t *testing.T) {
	t.Parallel()
	temporary := t.TempDir()
	request := failingOver(t, temporary)
	request(1)
	markers, err := filepath.Glob(filepath.Join(temporary, "ticketing-failover-*"))
	if err != nil || len(markers) != 1 {
		t.Fatalf("the markers are %q (%v), want one", markers, err)
	}
	redate := func(age time.Duration) { must(t, os.Chtimes(markers[0], time.Time{}, time.Now().Add(-age))) }

	redate(-50 * time.Second) // so that it stays recent on a stalled machine
	request(1)
	redate(time.Hour)
	request(2)
}

func TestWebRequestsLogWithoutATemporaryDirectory(t *testing.T) {
	t.Parallel()
	request := failingOver(t, filepath.Join(t.TempDir(), "missing"))
	request(1)
	request(2)
}
