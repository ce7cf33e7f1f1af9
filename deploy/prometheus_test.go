package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// prometheus is a server that scrapes a fleet and evaluates alerts.yml.
type prometheus struct {
	t       *testing.T
	address string
}

func startPrometheus(t *testing.T, f *fleet.Fleet) prometheus {
	var targets []string
	for _, n := range f.Members {
		targets = append(targets, strconv.Quote(n.Admin))
	}
	rules, err := filepath.Abs("alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := fmt.Sprintf(`{global: {scrape_interval: 1s, evaluation_interval: 1s}, rule_files: [%q],
		scrape_configs: [{job_name: ticketing, static_configs: [{targets: [%s]}]}]}`, rules, strings.Join(targets, ", "))
	if err := os.WriteFile(dir+"/config.yml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	ports, err := daemon.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	p := prometheus{t, daemon.Loopback(ports[0].Admin)}
	server := exec.Command("prometheus", "--config.file", dir+"/config.yml", "--storage.tsdb.path", dir+"/data", "--web.listen-address", p.address)
	server.SysProcAttr = daemon.DieWithUs()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	return p
}

// get decodes the data of an API response.
func (p prometheus) get(path string, data any) error {
	response, err := http.Get("http://" + p.address + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil || body.Error != "" {
		return fmt.Errorf("%s: %s %s (%w)", path, response.Status, body.Error, err)
	}
	return nil
}

// query returns the values of an instant query, separated by spaces.
func (p prometheus) query(expr string, at time.Time) (string, error) {
	expr = strings.NewReplacer("$__rate_interval", "1m", "$job", "ticketing", "$gate", "gate").Replace(expr)
	var data struct{ Result []struct{ Value [2]any } }
	err := p.get("query?"+url.Values{"query": {expr}, "time": {at.Format(time.RFC3339Nano)}}.Encode(), &data)
	var values []string
	for _, series := range data.Result {
		values = append(values, fmt.Sprint(series.Value[1]))
	}
	return strings.Join(values, " "), err
}

// await waits until a query, evaluated that far ahead, has the given values.
func (p prometheus) await(expr string, ahead time.Duration, want string) {
	p.t.Helper()
	retry := time.Tick(100 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); ; <-retry {
		got, err := p.query(expr, time.Now().Add(ahead))
		if err == nil && got == want {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("%s is %q (%v), want %q", expr, got, err, want)
		}
	}
}

// rules returns the expression of each alert, and fails for one that Prometheus could not evaluate.
func (p prometheus) rules() map[string]string {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Query, Health, LastError string }
		}
	}
	if err := p.get("rules", &data); err != nil {
		p.t.Fatal(err)
	}
	queries := map[string]string{}
	for _, group := range data.Groups {
		for _, rule := range group.Rules {
			queries[rule.Name] = rule.Query
			if rule.Health != "ok" {
				p.t.Errorf("%s is %s: %s", rule.Name, rule.Health, rule.LastError)
			}
		}
	}
	return queries
}

type panel struct {
	Title, Type string
	Targets     []struct {
		Expr    string
		Instant bool
	}
}

// readPanels returns the panels of grafana.json, and the query of each single number by its title.
func readPanels(t *testing.T) (panels []panel, numbers map[string]string) {
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal(read(t, "grafana.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	numbers = map[string]string{}
	for _, p := range dashboard.Panels {
		if p.Type != "stat" {
			continue
		}
		numbers[p.Title] = p.Targets[0].Expr
		if !p.Targets[0].Instant {
			t.Errorf("%q is a range query, so it keeps its last value through an outage", p.Title)
		}
	}
	return dashboard.Panels, numbers
}

// startSale starts a cluster with two buyers inside and five waiting.
func startSale(t *testing.T) *fleet.Fleet {
	dir := t.TempDir()
	bin, err := daemon.Build(t.Context(), "github.com/ticketing-go/ticketing/cmd/ticketingd", dir)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(fleet.Options{
		Bin: bin, Dir: dir, Nodes: 3, HTTP: true, Open: true, Election: time.Second, Env: []string{"ADMIN_TOKEN=a-token-for-this-test"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Kill)
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	retryUntil(t, "the semaphore", func() bool {
		_, err := f.Members[0].Semaphore(http.MethodPatch, "door", `{"capacity": 2}`)
		return err == nil
	})
	for buyer := range 7 {
		retryUntil(t, "a reservation", func() bool { return join(t, f.Members[0], buyer) })
	}
	return f
}

func retryUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	retry := time.Tick(50 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); !done(); <-retry {
		if time.Now().After(deadline) {
			t.Fatal("not within a minute: " + what)
		}
	}
}

func join(t *testing.T, n *fleet.Node, buyer int) bool {
	const terms = `{"semaphore": "door", "lease_seconds": 900, "idle_seconds": 900, "claim_seconds": 900}`
	address := fmt.Sprintf("http://%s/v1/reservations/buyer-%d", n.HTTP, buyer)
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, address, strings.NewReader(terms))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusMultipleChoices
}

// expectData runs every query, and checks that each panel has data unless it needs a gate or traffic that the sale lacks.
func (p prometheus) expectData(panels []panel) {
	mayBeEmpty := map[string]bool{"Visit time and time to drain": true, "Shop responses": true, "Shop response time": true}
	for _, panel := range panels {
		shown := len(panel.Targets) == 0 || mayBeEmpty[panel.Title]
		for _, target := range panel.Targets {
			values, err := p.query(target.Expr, time.Now())
			if err != nil {
				p.t.Errorf("%q: %v", panel.Title, err)
			}
			shown = shown || values != "" || strings.Contains(target.Expr, "$gate")
		}
		if !shown {
			p.t.Errorf("%q shows nothing", panel.Title)
		}
	}
}

func TestPrometheusShowsASaleAnOutageAndFallenTokens(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil || !slow.Enabled() {
		t.Skip("a long test that needs Debian's package prometheus")
	}
	panels, numbers := readPanels(t)
	f := startSale(t)
	p := startPrometheus(t, f)

	p.await(numbers["Nodes ready"], 0, "3")
	p.await(numbers["Waiting now"], 0, "5")
	p.await(numbers["Brake"], 0, "0")
	p.await("min(count_over_time(ticketing_highest_token[1m])) >= bool 3", 0, "1") // enough for rates, and for each rule to have run
	p.await("count(ticketing_raft_member_clock_skew_seconds == 0)", 0, "3")
	p.await("count by (cluster_id) (ticketing_cluster_info)", 0, "3")
	p.expectData(panels)
	// The rule compares with what is 30 s old. Evaluating it in the future spares the wait.
	const pastOffset = 31 * time.Second
	tokenFell := p.rules()["TicketingTokenFell"]
	p.await(tokenFell, pastOffset, "")

	f.Kill()
	p.await(numbers["Nodes ready"], 0, "0")
	p.await(numbers["Waiting now"], 0, "")
	p.await(`count(ALERTS{alertname="TicketingAbsent"})`, 0, "1")

	// In memory, FORM=auto starts a second counter, whose tokens are higher.
	if err := f.Reform(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	p.await(tokenFell, pastOffset, "2")
}
