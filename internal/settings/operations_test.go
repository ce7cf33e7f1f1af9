package settings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

func settingsTable() string {
	var b strings.Builder
	for i := range table {
		r := &table[i]
		if heading, ok := headings[r.name]; ok {
			fmt.Fprintf(&b, "\n### %s\n\n| setting | default | allowed | meaning |\n| --- | --- | --- | --- |\n", heading)
		}
		def := r.defaultText()
		if r.shown == "" && r.start != "" {
			def = "`" + def + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", r.name, def, r.allowed, r.help)
	}
	return b.String()
}

func TestOperationsTable(t *testing.T) {
	tables.Check(t, "../../docs/CONFIGURATION.md", "settings", settingsTable())
}
