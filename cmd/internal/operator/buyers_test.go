package operator

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	adminToken    = "the-admin-token-of-it"
	checkoutToken = "the-first-client-token"
	resaleToken   = "the-second-client-token"
	joinDoor      = `{"semaphore":"door","lease_seconds":600,"idle_seconds":600,"claim_seconds":600}`
)

// sale is an operator and a shop at one node.
type sale struct {
	t     *testing.T
	env   console
	api   string
	token string
}

func startSale(t *testing.T) (s *sale, d *daemon.Process, auditDir string) {
	t.Helper()
	dir := t.TempDir()
	tokens, auditDir := filepath.Join(dir, "tokens"), filepath.Join(dir, "audit")
	if err := os.WriteFile(tokens, []byte(checkoutToken+" checkout\n"+resaleToken+" resale\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := daemon.StartProduct(daemon.Options{Bin: ticketingd, HTTP: true, Env: []string{
		"FIRST_TOKEN=1",
		"CLIENT_TOKENS_FILE=" + tokens, "ADMIN_TOKEN=" + adminToken, "AUDIT_DIR=" + auditDir,
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Stop() })
	return &sale{t, console{"ADMIN_BIND": d.Admin, "TICKETING_ADMIN_TOKEN": adminToken}, d.HTTP, checkoutToken}, d, auditDir
}

// run runs a command, and looks for texts in its output with the spacing collapsed.
func (s *sale) run(command string, code int, want ...string) string {
	s.t.Helper()
	got, out, errs := s.env.ask("", strings.Fields(command)...)
	all := strings.Join(strings.Fields(out+errs), " ")
	if got != code {
		s.t.Errorf("%s: exit code %d, want %d: %s", command, got, code, all)
	}
	for _, text := range want {
		if !strings.Contains(all, text) {
			s.t.Errorf("%s: no %q in %q", command, text, all)
		}
	}
	return out
}

// request calls the client API, and looks for a text in the response. It retries through an election.
func (s *sale) request(method, id, body, want string) {
	s.t.Helper()
	for deadline := time.Now().Add(realtime.Hang); ; <-time.After(20 * time.Millisecond) {
		r, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.api+"/v1/reservations/"+url.PathEscape(id), strings.NewReader(body))
		if err != nil {
			s.t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+s.token)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			s.t.Fatal(err)
		}
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode >= http.StatusInternalServerError && time.Now().Before(deadline) {
			continue
		}
		if !strings.Contains(string(text), want) {
			s.t.Errorf("%s %s: %d %s, want %s", method, id, response.StatusCode, text, want)
		}
		return
	}
}

func (s *sale) join(ids ...string) {
	s.t.Helper()
	for _, id := range ids {
		s.request(http.MethodPut, id, joinDoor, `"serial"`)
	}
}

func (s *sale) show(id string) (r answer.Reservation) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.run("reservation show --json "+id, exitGood)), &r); err != nil {
		s.t.Fatal(err)
	}
	return r
}

// listed returns the IDs that reservation list prints with these flags, and the last cursor.
func (s *sale) listed(flags string) (ids []string, next string) {
	s.t.Helper()
	pages := json.NewDecoder(strings.NewReader(s.run("reservation list --semaphore door --json "+flags, exitGood)))
	for pages.More() {
		var page answer.Reservations
		if err := pages.Decode(&page); err != nil {
			s.t.Fatal(err)
		}
		for _, r := range page.Reservations {
			ids = append(ids, r.ID)
		}
		next = page.Next
	}
	return ids, next
}

func (s *sale) wantListed(flags string, want ...string) (next string) {
	s.t.Helper()
	got, next := s.listed(flags)
	if !slices.Equal(got, want) {
		s.t.Errorf("list %s: %q, want %q", flags, got, want)
	}
	return next
}

func TestOperatorRunsASale(t *testing.T) {
	s, d, auditDir := startSale(t)
	for _, step := range []func(*sale){traceAndPromote, equalIDs, unusualIDs, purgeAndFunnel, moveTheOpening, changeACart} {
		step(s)
	}
	if err := d.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, _, errs := s.env.ask("", "audit", auditDir); strings.Contains(errs, "missing") {
		t.Errorf("the audit log is incomplete: %s", errs)
	}
	s.run("audit "+auditDir, exitGood, "purge door", "3 waiters and 0 holders (127.0.0.1: rehearsal)", "0 waiters and 1 holders")
	s.run("audit --id dave "+auditDir, exitGood, "promote door checkout", "id dave (127.0.0.1: vip)", "ended: removed (127.0.0.1: bot)")
	s.run("audit --id carol "+auditDir, exitGood, "waiter door checkout", "id carol, ended: released")
	if out := s.run("audit --id cart "+auditDir, exitGood, "a b checkout", "b c checkout", "replaces token"); strings.Count(out, "\n") != 4 {
		t.Errorf("want a grant, a release, a grant and a forced release:\n%s", out)
	}
}

func traceAndPromote(s *sale) {
	s.run("semaphore set door --capacity 1", exitGood)
	s.run("reservation list --semaphore door", exitGood, "no reservations")
	s.join("anna", "bob", "carol", "dave")
	s.run("reservation show anna", exitGood, "id anna client checkout", "semaphore door state held", "token 1 expires in")
	s.run("reservation show dave", exitGood, "state waiting", "last request 20", "position 3 (2 ahead)")
	s.run("reservation show nobody", exitBad, "no such reservation")
	s.run("reservation promote nobody", exitBad, "no such reservation")
	// Two readings of one request's time differ slightly, because the server keeps adjusting its wall clock.
	before := time.Now()
	for range 2 {
		s.run("reservation promote dave --why vip", exitGood, "state waiting, promoted", "position 1 (0 ahead)")
	}
	if after := s.show("dave"); after.LastRequest.IsZero() || after.LastRequest.After(before) {
		s.t.Errorf("the operator's requests since %v moved the last request to %v", before, after.LastRequest)
	}
	s.run("reservation promote carol", exitGood, "position 2")
	s.run("reservation promote anna", exitGood, "state held created")
	next := s.wantListed("--limit 3", "anna", "dave", "carol")
	s.wantListed("--from "+next, "bob")
	s.wantListed("--from waiting --limit 1 --all", "dave", "carol", "bob")
	s.run("reservation list --semaphore door --limit 2", exitGood, "STATE POSITION", "waiting, promoted 1", "checkout dave", "--from waiting.")
	s.run("reservation list", exitUsage, "--semaphore")
	s.run("reservation list --semaphore door --limit 0", exitUsage, "limit")
	s.run("reservation list --semaphore door --from somewhere", exitUsage, "cursor")
	s.run("reservation list --semaphore gate", exitBad, "no such semaphore")

	for range 2 {
		s.run("reservation remove dave --why bot", exitGood, "state ended", "ended removed", "was held false")
	}
	s.request(http.MethodGet, "dave", "", `"ended":"removed"`)
	s.request(http.MethodDelete, "carol", "", "")
	s.run("reservation show carol --json", exitGood, `"state": "ended"`, `"ended": "released"`, `"ended_at": "20`)
	s.run("reservation remove carol", exitBad, "already ended (released)")
	s.run("reservation promote dave", exitBad, "already ended (removed)")
	s.run("reservation remove bob --why \x1b[2J", exitUsage, "one line")

	reader := &sale{t: s.t, env: console{"ADMIN_BIND": s.env["ADMIN_BIND"]}}
	reader.run("reservation remove bob", exitBad, "TICKETING_ADMIN_TOKEN")
	reader.run("semaphore purge door --yes", exitBad, "TICKETING_ADMIN_TOKEN")
	reader.run("reservation show bob", exitBad, "TICKETING_ADMIN_TOKEN")
}

func equalIDs(s *sale) {
	resale := *s
	resale.token = resaleToken
	resale.join("bob")
	s.run("reservation show bob", exitGood, "client checkout", "client resale")
	s.run("reservation remove bob", exitBad, "--client checkout (waiting) or --client resale (waiting)")
	s.wantListed("--client resale --limit 1", "bob")
	s.run("reservation remove bob --client resale", exitGood, "client resale", "state ended")
	s.run("reservation remove bob", exitBad, "nothing was changed")
	s.run("reservation show bob --client checkout", exitGood, "state waiting")
}

func unusualIDs(s *sale) {
	for _, id := range []string{"-", "--", "-x", "--json", "100%", "%2F", "a?b=c&d#e", "a+b;c", `"\`, "...", "promote", strings.Repeat("x", 128)} {
		s.join(id)
		for _, verb := range []string{"show", "promote", "remove"} {
			s.run(fmt.Sprintf("reservation %s -- %s", verb, id), exitGood, "id "+printable(id)+" client")
		}
		s.request(http.MethodGet, id, "", `"ended":"removed"`)
	}
	s.run("reservation show -x", exitUsage, "put -- before")
	for _, id := range []string{"a/b", "é", "\x1b[2J", strings.Repeat("x", 129)} {
		s.run("reservation remove "+id, exitUsage, "printable ASCII")
	}
}

func purgeAndFunnel(s *sale) {
	s.join("erin", "frank")
	s.run("semaphore purge door", exitUsage, "--yes")
	s.run("semaphore purge gate --yes", exitBad, "no such semaphore")
	s.run("semaphore purge door --yes --why rehearsal", exitGood, "purged 3", "held 1 offered 0 waiting 0")
	s.run("reservation show erin", exitGood, "ended removed")
	s.run("semaphore purge door --yes --holders", exitGood, "purged 1", "held 0")
	s.run("reservation show anna", exitGood, "ended removed", "was held true")
	s.run("semaphore show door", exitGood, "arrived 19 admitted 1 left 1 idled out 0 missed out 0 removed 17 passed over 0")
}

func moveTheOpening(s *sale) {
	s.run("semaphore set door --open-at +48h10m", exitGood, "not_open", "(in 2 d)", "warning: this sale was running")
	s.join("early")
	s.run("reservation promote early", exitBad, "before the semaphore opens")
	s.run("semaphore set door --open-at 2020-01-01T10:00Z", exitBad, "in the past", `"now"`)
	for _, command := range []string{"set door --open-at +1h", "set door --open-at now", "set fresh --capacity 1", "set fresh --open-at +1h"} {
		if code, _, errs := s.env.ask("", strings.Fields("semaphore "+command)...); code != exitGood || errs != "" {
			s.t.Errorf("%s: exit code %d: %s", command, code, errs)
		}
	}
	if names := SemaphoreNames(s.t.Context(), s.env.world(""), "d"); !slices.Equal(names, []string{"door"}) {
		s.t.Errorf("completion offers %q", names)
	}
}

func changeACart(s *sale) {
	s.request(http.MethodPut, "cart", `{"keys":["a","b"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPatch, "cart", `{"keys":["b","c"]}`, `"held"`)
	s.run("reservation show cart", exitGood, "keys b c state held")
	s.run("reservation promote cart", exitBad, "only a reservation for a semaphore")
	s.run("reservation remove cart", exitGood, "was held true")
}

func TestDurationsForPeople(t *testing.T) {
	for given, want := range map[string]string{
		"-1s": "0 s", "59.4s": "59 s", "59.6s": "1 min", "9m58s": "9 min 58 s", "59m59.9s": "1 h",
		"2h9m59.9s": "2 h 10 min", "23h59m40s": "1 d", "50h20m": "2 d 2 h",
	} {
		d, _ := time.ParseDuration(given)
		if got := inUnits(d); got != want {
			t.Errorf("%s: %q, want %q", given, got, want)
		}
	}
}
