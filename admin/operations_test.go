package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/docs/tables"
)

func metricsTable() string {
	var b strings.Builder
	b.WriteString("| metric | labels | meaning |\n| --- | --- | --- |\n")
	for _, m := range metrics {
		fmt.Fprintf(&b, "| `%s%s` | %s | %s |\n", metricPrefix, m.name, strings.Join(m.labels, ", "), m.help)
	}
	return b.String()
}

func TestOperationsTable(t *testing.T) {
	tables.Check(t, "../docs/MONITORING.md", "metrics", metricsTable())
}
