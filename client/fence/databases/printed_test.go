package databases

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/internal/testkit/testdb"
)

// TestPrintedSales runs each Go sale of the documentation with two buyers. On PostgreSQL, plain reads go to a lagging replica.
func TestPrintedSales(t *testing.T) {
	t.Parallel()
	source := testdb.Start(t, "postgresql").String()
	primary := open(t, "pgx", source)
	execAll(t, primary, fence.PostgreSQL.Schema(), "CREATE TABLE orders (seat int PRIMARY KEY, buyer int)")
	source = startPgpool(t, source)
	routed := open(t, "pgx", source)
	node, err := daemon.StartProduct(daemon.Options{Bin: buildServer(t), HTTP: true})
	must(t, err)
	t.Cleanup(node.Kill)
	program := buildPrintedSales(t)
	sellTwice := func(t *testing.T, sale, driver, source, refusal string) {
		output(t, program, sale, "1", driver, source, node.Addr, node.HTTP)
		out, err := exec.CommandContext(t.Context(), program, sale, "2", driver, source, node.Addr, node.HTTP).CombinedOutput()
		if err == nil || !strings.Contains(string(out), refusal) {
			t.Errorf("the second buyer: %v: %s", err, out)
		}
	}

	t.Run("tutorial", func(t *testing.T) { sellTwice(t, "tutorial", "sqlite", sqlite(t), "UNIQUE") })
	for _, sale := range []string{"cart", "package", "example", "guide", "readme"} { // the later sales fail if the refused cart keeps its seats
		t.Run(sale, func(t *testing.T) {
			execAll(t, primary, "DELETE FROM orders")
			refusal, seats := "sold out", 1
			if sale == "readme" {
				refusal, seats = "duplicate key", 2
				execAll(t, primary, "ALTER TABLE orders ALTER seat TYPE text") // it is the last sale, and its seats have names
			}
			sellTwice(t, sale, "pgx", source, refusal)
			const owner = "SELECT COALESCE(sum(buyer), 0) FROM orders"
			if got, lagging := number(t, primary, owner), number(t, routed, owner); got != seats || lagging != 0 {
				t.Errorf("the seats' buyers add up to %d, and on the replica to %d; want %d and 0", got, lagging, seats)
			}
		})
	}
	t.Run("the fence uses the primary", func(t *testing.T) { testBehindPgpool(t, routed) })
}

func buildPrintedSales(t *testing.T) string {
	excerpt := func(path, pattern string) string {
		text, err := os.ReadFile(filepath.Join("../../..", path))
		must(t, err)
		found := regexp.MustCompile("(?ms)"+pattern).FindAllString(strings.ReplaceAll(string(text), "\n//\t", "\n"), -1)
		if len(found) != 1 {
			t.Fatalf("%s has %d matches of %s, want 1", path, len(found), pattern)
		}
		return found[0]
	}
	program, err := template.New("printed.go.tmpl").Funcs(template.FuncMap{"excerpt": excerpt}).ParseFiles("testdata/printed.go.tmpl")
	must(t, err)
	var code strings.Builder
	must(t, program.Execute(&code, nil))
	path := filepath.Join(t.TempDir(), "printed")
	must(t, os.WriteFile(path+".go", []byte(code.String()), 0o600))
	output(t, "go", "build", "-o", path, path+".go")
	return path
}
