package admin

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

// metricUsers are the files with alerts, panels and procedures.
var metricUsers = []string{
	alertsFile, "../../../deploy/grafana.json", "../../../docs/RUNBOOK.md", "../../../docs/OPERATIONS.md", "../../../docs/RECOVERY.md", "../../../docs/SIZING.md",
}

func metricsTable(list []metric) string {
	var b strings.Builder
	b.WriteString("| metric | labels | meaning |\n| --- | --- | --- |\n")
	for _, m := range list {
		fmt.Fprintf(&b, "| `%s%s` | %s | %s |\n", metricPrefix, m.name, strings.Join(m.labels, ", "), m.help)
	}
	return b.String()
}

// Each metric is in one of two tables, depending on whether one of metricUsers names it.
func TestOperationsTable(t *testing.T) {
	name := regexp.MustCompile(`\b` + metricPrefix + `(\w+?)(?:_bucket|_sum|_count)?\b`)
	named := map[string]bool{}
	for _, file := range metricUsers {
		for _, match := range name.FindAllStringSubmatch(text(t, file), -1) {
			named[match[1]] = true
		}
	}
	var used, others []metric
	for _, m := range metrics {
		if named[m.name] {
			used = append(used, m)
		} else {
			others = append(others, m)
		}
	}
	tables.Check(t, "../../../docs/METRICS.md", "metrics", metricsTable(used))
	tables.Check(t, "../../../docs/METRICS.md", "other metrics", metricsTable(others))
}
