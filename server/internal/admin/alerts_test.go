package admin

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

const (
	alertsFile = "../../../deploy/alerts.yml"
	casesFile  = "../../../deploy/alerts_test.yml"
)

func text(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// alert is one rule of alerts.yml, whose lines are in this order.
type alert struct{ name, condition, lasts, means, act, runbook string }

func alerts(t *testing.T) (all []alert) {
	t.Helper()
	lines := strings.NewReplacer(">-\n          ", "", "\n          / ", " / ", "\n          or ", " or ").Replace(text(t, alertsFile))
	rule := regexp.MustCompile(`- alert: (\w+)\n +expr: (.+)\n(?: +for: (\w+)\n)? +labels: .+\n +annotations:\n +summary: (.+)\n +action: (.+)\n +runbook: (.+)\n`)
	for _, m := range rule.FindAllStringSubmatch(lines, -1) {
		all = append(all, alert{m[1], m[2], m[3], strings.Trim(m[4], `"`), strings.Trim(m[5], `"`), m[6]})
	}
	if n := strings.Count(lines, "- alert:"); n != len(all) || n < 10 {
		t.Fatalf("%s has %d alerts, of which %d can be read here", alertsFile, n, len(all))
	}
	return all
}

// The table of what to alert on is that of the rules, and each rule has a page in the runbook.
func TestAlertsTable(t *testing.T) {
	var b strings.Builder
	b.WriteString("| alert | after | meaning |\n| --- | --- | --- |\n")
	headings := make(map[string]bool)
	for _, m := range regexp.MustCompile(`(?m)^##+ (.+)$`).FindAllStringSubmatch(text(t, "../../../docs/RUNBOOK.md"), -1) {
		anchor := regexp.MustCompile(`[^a-z0-9 -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		headings["docs/RUNBOOK.md#"+strings.ReplaceAll(anchor, " ", "-")] = true
	}
	for _, a := range alerts(t) {
		fmt.Fprintf(&b, "| [%s](%s) | %s | %s |\n", strings.TrimPrefix(a.name, "Ticketing"), strings.TrimPrefix(a.runbook, "docs/"),
			a.lasts, a.means)
		if !headings[a.runbook] {
			t.Errorf("%s: there is no %s", a.name, a.runbook)
		}
	}
	tables.Check(t, "../../../docs/MONITORING.md", "alerts", b.String())
}

// Alerts, their tests and the dashboard for Grafana use metrics that exist, and queries that Prometheus takes.
func TestDeployedMetricsExist(t *testing.T) {
	known := make(map[string]bool)
	for _, m := range metrics {
		for _, suffix := range []string{"", "_bucket", "_sum", "_count"} {
			known[metricPrefix+m.name+suffix] = true
		}
	}
	for _, file := range []string{alertsFile, casesFile, "../../../deploy/grafana.json"} {
		names := regexp.MustCompile(`\bticketing_[a-z0-9_]+`).FindAllString(text(t, file), -1)
		for _, name := range names {
			if !known[name] && !strings.HasPrefix(name, "ticketing_gate_") { // package cli checks those against a running gate
				t.Errorf("%s: %s is no metric", file, name)
			}
		}
		if len(names) < 15 {
			t.Errorf("%s: only %d metrics found", file, len(names))
		}
	}
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool, of Debian's package prometheus")
	}
	if out, err := exec.Command("promtool", args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %q: %v\n%s", args, err, out)
	}
}

func TestAlertsFire(t *testing.T) {
	files := []string{casesFile}
	if !slow.Enabled() {
		files = splitCases(t)
	}
	promtool(t, append([]string{"test", "rules"}, files...)...)
}

func TestTheShortFormNamesEveryAlert(t *testing.T) {
	var named []string
	for _, path := range splitCases(t) {
		named = append(named, regexp.MustCompile(`Ticketing\w+`).FindAllString(text(t, path), -1)...)
	}
	for _, a := range alerts(t) {
		if !slices.Contains(named, a.name) {
			t.Errorf("%s has no case for %s that ends within an hour", casesFile, a.name)
		}
	}
}

// splitCases writes each of promtool's cases to a file of its own, beside the rules that it can fire, and returns the paths. promtool
// would otherwise spend most of its time on rules that have no input. Cases that evaluate the rules for hours are left out.
func splitCases(t *testing.T) (paths []string) {
	const separator = "\n  - name: "
	header, rest, _ := strings.Cut(text(t, casesFile), separator)
	cases := slices.DeleteFunc(strings.Split(rest, separator), regexp.MustCompile(`eval_time: \d+h`).MatchString)
	for _, c := range cases {
		dir := t.TempDir()
		for name, content := range map[string]string{"case.yml": header + separator + c, "alerts.yml": rulesFor(t, c)} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		paths = append(paths, filepath.Join(dir, "case.yml"))
	}
	return paths
}

// rulesFor returns the file of rules without those that read none of a case's series.
func rulesFor(t *testing.T, promtoolCase string) string {
	words := []string{`absent\w*`, "vector"} // these functions need no input
	for _, series := range regexp.MustCompile(`series: '(\w+)`).FindAllStringSubmatch(promtoolCase, -1) {
		words = append(words, series[1])
	}
	canFire := regexp.MustCompile(`\b(` + strings.Join(words, "|") + `)\b`)
	rules := regexp.MustCompile(`(?m)^ {6}- alert: .*\n( {8}.*\n)+`)
	return rules.ReplaceAllStringFunc(text(t, alertsFile), func(rule string) string {
		if canFire.MatchString(rule) {
			return rule
		}
		return ""
	})
}

func TestGrafanaQueries(t *testing.T) {
	var dashboard any
	if err := json.Unmarshal([]byte(text(t, "../../../deploy/grafana.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	var rules strings.Builder
	rules.WriteString("groups:\n- name: grafana\n  rules:\n")
	n := 0
	var walk func(any)
	walk = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, e := range v {
				walk(e)
			}
		case map[string]any:
			if query, ok := v["expr"].(string); ok {
				query = strings.NewReplacer("$__rate_interval", "1m", "$job", "ticketing", "$gate", "gate").Replace(query)
				fmt.Fprintf(&rules, "  - {record: 'query:%d', expr: %q}\n", n, query)
				n++
			}
			for _, e := range v {
				walk(e)
			}
		}
	}
	walk(dashboard)
	if n < 20 {
		t.Fatalf("only %d queries found", n)
	}
	path := filepath.Join(t.TempDir(), "queries.yml")
	if err := os.WriteFile(path, []byte(rules.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", path)
}
