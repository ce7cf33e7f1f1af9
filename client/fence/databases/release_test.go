package databases

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// releases are the commits of earlier fences that share keys with this one.
var releases = []string{
	"0ef8d2c",  // 1.4.0 locks each key in a statement of its own
	"2177a10c", // 1.5.0 increments a revision only if the token stays
}

func output(t *testing.T, name string, args ...string) []byte {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return out
}

// buildBuyers builds testdata/buyers with the current fence and with that of each release.
func buildBuyers(t *testing.T) []string {
	programs := []string{filepath.Join(t.TempDir(), "current")}
	output(t, "go", "build", "-o", programs[0], "./testdata/buyers")
	for _, release := range releases {
		programs = append(programs, buildReleasedBuyers(t, release))
	}
	return programs
}

func buildReleasedBuyers(t *testing.T, release string) string {
	dir := t.TempDir()
	fenceDir, err := filepath.Abs("..")
	must(t, err)
	current, err := filepath.Glob(filepath.Join(fenceDir, "*.go"))
	must(t, err)
	replace := map[string]string{}
	for _, file := range current {
		replace[file] = "" // deleted
	}
	for name := range strings.FieldsSeq(string(output(t, "git", "-C", fenceDir, "ls-tree", "--name-only", release))) {
		if filepath.Ext(name) == ".go" {
			must(t, os.WriteFile(filepath.Join(dir, name), output(t, "git", "show", release+":client/fence/"+name), 0o600))
			replace[filepath.Join(fenceDir, name)] = filepath.Join(dir, name)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	program := filepath.Join(dir, "released")
	output(t, "go", "build", "-o", program, "-overlay", filepath.Join(dir, "overlay.json"), "./testdata/buyers")
	return program
}

// A buyer fails on a deadlock, and if a stale token passes.
func testSharedWithRelease(t *testing.T, d database, source string, programs []string) {
	db := open(t, d.driver, source)
	prepare(t, db, d.dialect)
	for _, statement := range []string{
		"CREATE TABLE counters (id int PRIMARY KEY, sold int, token bigint)",
		"INSERT INTO counters VALUES (0, 0, 1), (1, 0, 1), (2, 0, 1), (3, 0, 1), (4, 0, 1), (5, 0, 1)",
	} {
		_, err := db.Exec(statement)
		must(t, err)
	}
	// InnoDB may deadlock the waiters for a new row that rolls back, in either version.
	must(t, d.dialect.Transact(background, db, nil, holder(1, "a", "B", "seat-10", "seat-9", "é", "좌석"), noWork))

	var starts []io.Closer
	var results []io.Reader
	for seed, program := range slices.Repeat(programs, 2) {
		cmd := exec.CommandContext(t.Context(), program, d.driver, source, fmt.Sprint(seed))
		cmd.Stderr = t.Output()
		stdin, err := cmd.StdinPipe()
		must(t, err)
		stdout, err := cmd.StdoutPipe()
		must(t, err)
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		lines := bufio.NewReader(stdout)
		_, err = lines.ReadString('\n')
		must(t, err)
		starts = append(starts, stdin)
		results = append(results, lines)
	}
	for _, start := range starts {
		must(t, start.Close())
	}
	var want, got int
	for _, result := range results {
		var sold int
		_, err := fmt.Fscan(result, &sold)
		must(t, err)
		want += sold
	}
	must(t, db.QueryRow("SELECT sum(sold) FROM counters").Scan(&got))
	if got != want {
		t.Errorf("the counters show %d sales, and the buyers have made %d", got, want)
	}
}
