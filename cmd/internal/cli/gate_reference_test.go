package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

func TestGateFlagsTable(t *testing.T) {
	table := "| flag | meaning | default |\n| --- | --- | --- |\n"
	new(World).gateCommand().Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		initial := ""
		if !strings.Contains(" 0 false [] ", " "+f.DefValue+" ") && f.DefValue != "" {
			initial = "`" + f.DefValue + "`"
		}
		table += fmt.Sprintf("| `%s` | %s | %s |\n", strings.TrimSpace("--"+f.Name+" "+strings.ToUpper(value)), usage, initial)
	})
	tables.Check(t, "../../../docs/GATE-REFERENCE.md", "gate flags", table)
}
