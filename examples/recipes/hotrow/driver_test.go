package hotrow

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// A driver is a process that runs one recipe. Its arguments are Ticketing's address, and the kind, port and name of the database. It
// serves each line "ID MODE QUANTITY WAIT_SECONDS" on a thread of its own, and responds with the ID and "confirmed" or an error.
// It responds with "kept its session" if the request still has a database connection after the sale.
type driver struct {
	process *os.Process
	input   io.Writer
	pending sync.Map // the channel for each ID's response
}

// Modes of a request.
const (
	strict      = "strict"      // sells only with a permit
	lenient     = "lenient"     // also sells in an outage
	nested      = "nested"      // sells inside the request's transaction
	connections = "connections" // responds with the number of database connections in use
)

var python = []string{"env", "PYTHONPATH=.:" + root + "/python/src", "python3", "-B"}

// commandOf returns the command of a driver. scripts/test installs the frameworks, and compiles the Java driver.
func commandOf(t *testing.T, language, kind string) []string {
	switch language {
	case "django":
		return slices.Concat(python, []string{"testdata/driver.py"})
	case "active_record":
		return []string{"ruby", "-I", root + "/ruby/lib", "testdata/driver.rb"}
	case "spring":
		const target = root + "/java/target/"
		boot := map[string]string{postgreSQL: "boot3", mariaDB: "boot4"}[kind] // two runs cover both versions
		libraries, err := os.ReadFile(target + "classpath-" + boot)
		must(t, err)
		return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "--class-path", target + "hot-row:" + string(libraries), "Driver"}
	}
	dir := t.TempDir()
	source, err := os.ReadFile("sale.go")
	must(t, err)
	if kind == mariaDB {
		source = regexp.MustCompile(`\$\d`).ReplaceAll(source, []byte("?"))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{"sale.go": filepath.Join(dir, "sale.go")}})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "sale.go"), source, 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "overlay"), overlay, 0o600))
	run(t, exec.Command("go", "build", "-overlay", filepath.Join(dir, "overlay"), "-o", dir, "./testdata/driver"))
	return []string{filepath.Join(dir, "driver")}
}

func startDriver(t *testing.T, command []string) *driver {
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.SysProcAttr = daemon.DieWithUs()
	cmd.Stderr = &log
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it
		if t.Failed() {
			t.Logf("the driver's log ends with:\n%s", log.String()[max(0, log.Len()-3000):])
		}
	})
	d := &driver{process: cmd.Process, input: input}
	go func() { // ends with the process
		for lines := bufio.NewScanner(output); lines.Scan(); {
			id, outcome, _ := strings.Cut(lines.Text(), " ")
			if response, ok := d.pending.Load(id); ok {
				response.(chan string) <- outcome
			}
		}
	}()
	return d
}

// send starts a request, and returns a function that waits for its response.
func (d *driver) send(id, mode string, quantity int, wait time.Duration) (response func() string) {
	outcome := make(chan string, 1) // a failed test does not receive
	d.pending.Store(id, outcome)
	if _, err := fmt.Fprintln(d.input, id, mode, quantity, int(wait.Seconds())); err != nil {
		return err.Error
	}
	return func() string {
		select {
		case text := <-outcome:
			return text
		case <-time.After(patience):
			return "the driver is silent"
		}
	}
}

// order starts a new order of one ticket.
func (d *driver) order(mode string, wait time.Duration) (response func() string) {
	return d.send(rand.Text(), mode, 1, wait)
}
