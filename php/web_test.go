package php

import (
	"bufio"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// servePage starts PHP's web server with one worker, and returns a function that requests web.php with a query.
func (s *shop) servePage() func(query string) string { return s.serveProgram("testdata/web.php") }

// serveProgram is like servePage, for any program.
func (s *shop) serveProgram(program string) func(query string) string {
	t := s.T
	cmd := s.Command("-q", "-S", "127.0.0.1:0", program)
	log, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills it
	greeting, err := bufio.NewReader(log).ReadString('\n')
	must(t, err)
	address := regexp.MustCompile(`http://[\d.:]+`).FindString(greeting)

	return func(query string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"/?"+query, nil)
		must(t, err)
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		must(t, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		must(t, err)
		return string(page)
	}
}

func TestWorkersOfOctaneAndRoadRunnerServeWebRequests(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for variables, want := range map[string]string{
		"": "INF", "LARAVEL_OCTANE=1": "10", "RR_MODE=http": "10", "RR_MODE=jobs": "INF", "LARAVEL_OCTANE=1 RR_MODE=jobs": "INF",
	} {
		cmd := s.Command("-r", `require 'hold.php'; echo Ticketing\Waiter::defaultSeconds();`)
		cmd.Env = slices.Concat(cmd.Env, []string{"LARAVEL_OCTANE=", "RR_MODE="}, strings.Fields(variables))
		got, err := cmd.CombinedOutput()
		if string(got) != want || err != nil {
			t.Errorf("with %q, a hold waits for %s s (%v), want %s", variables, got, err, want)
		}
	}
}

func TestWebRequestStopsWaiting(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	s := newShop(t)
	get := s.servePage()
	began := time.Now()
	page := get("taken")
	if took := time.Since(began); page != "wait_timeout" || took < 10*time.Second || took > 30*time.Second {
		t.Errorf("the page says %q after %v, want wait_timeout after 10 s", page, took)
	}
	s.ExpectFreeSeat()
}
