package operator

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestAReleaseNamesAllKeys(t *testing.T) {
	s, _, _ := startSale(t)
	hold := func(id string) (release string) {
		s.request(http.MethodPut, id, `{"keys":["a","b","c"],"lease_seconds":600}`, `"held"`)
		return fmt.Sprint("release b --force --why stuck --token ", s.show(id).Token)
	}
	code, out, errs := s.env.ask("b\n", strings.Fields(hold("asked"))...)
	if code != exitGood || !strings.Contains(errs, "other keys: a c\n") || !strings.Contains(out, "released: b a c,") {
		t.Errorf("exit code %d: %s%s", code, errs, out)
	}
	s.run(hold("unasked")+" --yes", exitGood, "released: b a c,")
	s.run(hold("json")+" --yes --json", exitGood, `"also_released": [ "a", "c" ]`)

	release := hold("lost") + " --yes"
	s.losing(true, func() { hold("next") }).run(release, exitGood, "released: b a c,")
	s.run("key b", exitGood, "reservation next", "with a c")
}

func TestWaitingCartsAreInTheQueue(t *testing.T) {
	s, d, _ := startSale(t)
	s.request(http.MethodPut, "holder", `{"keys":["seat-2"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "first-cart", `{"keys":["seat-2","seat-9"],"queue":true}`, `"waiting"`)
	c, err := frames.Open(d.Addr, "", []byte(resaleToken), realtime.Hang)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write(frames.AppendAcquire(nil, 250, 250, 1, "seat-2")); err != nil {
		t.Fatal(err)
	}
	s.eventually("key seat-2", "waiters 2")
	s.request(http.MethodPut, "last-cart", `{"keys":["seat-2"],"queue":true}`, `"waiting"`)

	order := regexp.MustCompile(`waiters +3\n +1 +checkout +reservation first-cart .*\n +2 +resale +127.*\n +3 +checkout +reservation last-cart `)
	if out := s.run("key seat-2", exitGood); !order.MatchString(out) {
		t.Errorf("the queue is\n%s", out)
	}
	s.run("key seat-9", exitGood, "holder none", "waiters 1", "reservation first-cart")
	s.run("keys --json --prefix seat-9", exitGood, `"reservations_waiting": 1`, `"total_keys": 1`)
	if code, _, errs := s.env.ask("", "key", "seat-2 "); code == exitGood || !strings.Contains(errs, "no spaces") {
		t.Errorf("a key with a space: exit code %d: %s", code, errs)
	}

	for _, path := range []string{"/keys/seat-9", "/keys?key=seat-9", "/keys", "/status", "/metrics"} {
		if body := getWithoutToken(t, "http://"+d.Admin+path); strings.Contains(body, "first-cart") {
			t.Errorf("%s gives away an ID: %s", path, body)
		}
	}
}

func getWithoutToken(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestALockThatOnlyCartsWaitForIsStuck(t *testing.T) {
	s, d, _ := startSale(t)
	hold(t, d.Addr)
	s.request(http.MethodPut, "cart", `{"keys":["other"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "job", `{"keys":["seat-4711"],"queue":true}`, `"waiting"`)
	s.run("keys --sort stuck", exitGood, "seat-4711")
	for deadline := time.Now().Add(realtime.Hang); ; <-time.After(20 * time.Millisecond) {
		metrics, err := d.Metrics()
		if err != nil {
			t.Fatal(err)
		}
		if held, _ := metrics.Get("ticketing_longest_hold_seconds"); held > 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the metric of the alert stays at 0")
		}
	}
}
