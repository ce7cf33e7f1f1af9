package gate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/internal/testkit/tables"
)

const (
	referencePage = "../docs/GATE-REFERENCE.md"
	metricsPage   = "../docs/METRICS.md"
)

// internalNames are for gate.js and the proxy files. Comments describe them in place of the reference.
var internalNames = []string{
	"/.gate/peek", "/.gate/refuse", "`Ticketing-Origin`", "`Ticketing-Location`", "`Ticketing-Storefront`", "`Ticketing-Preflight`",
	"`redirect`", "`private`", "`healthy`", "`stopping`", "`script`", "`peek`", "`echo`",
}

func TestMetricsTable(t *testing.T) {
	m := newMetrics()
	m.observeCodes(nil, nil)
	m.observeLag(&pace.Lag{})
	families, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	table := "| name | meaning |\n| --- | --- |\n"
	for _, family := range families {
		name, ours := strings.CutPrefix(family.GetName(), "ticketing_gate_")
		if !ours {
			continue
		}
		for _, label := range family.GetMetric()[0].GetLabel() {
			name += "{" + label.GetName() + "}"
		}
		table += fmt.Sprintf("| `%s` | %s |\n", name, family.GetHelp())
	}
	tables.Check(t, metricsPage, "gate metrics", table)
}

func TestReferenceIsComplete(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	metrics, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	page = append(page, metrics...)
	files, _ := filepath.Glob("*.go")
	for _, part := range []string{"page", "queue", "ticket"} {
		more, _ := filepath.Glob("internal/" + part + "/*.go")
		files = append(files, more...)
	}
	var source []byte
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			content, _ := os.ReadFile(file)
			source = append(source, content...)
		}
	}
	placeFields := regexp.MustCompile(`(?s)type Place struct.*?\n}`).Find(source)
	for _, kind := range []struct {
		in            []byte
		pattern, form string
	}{
		{source, `ownPrefix \+ "([\w.]+)"`, "/.gate/%s"},
		{source, `ScriptDir = "(.+)"`, "%s"},
		{source, `"(Ticketing-[A-Za-z]+)"`, "`%s`"},
		{source, `\b[sS]tate[A-Z]\w* += "([a-z]+)"`, "`%s`"},
		{source, `q\.write\w*\(http\.\w+, "(\w+)"`, "`%s`"},
		{source, `WithLabelValues\("(\w+)"\)`, "`%s`"},
		{source, `\bCookieName += "(\w+)"`, "`%s`"},
		{source, `newDesc\("(\w+)"`, "`%s"},
		{placeFields, `json:"(\w+)`, "`%s`"},
	} {
		names := regexp.MustCompile(kind.pattern).FindAllSubmatch(kind.in, -1)
		if len(names) == 0 {
			t.Errorf("nothing matches %s", kind.pattern)
		}
		for _, name := range names {
			if want := fmt.Sprintf(kind.form, name[1]); !strings.Contains(string(page), want) && !slices.Contains(internalNames, want) {
				t.Errorf("the reference lacks %s", want)
			}
		}
	}
}
