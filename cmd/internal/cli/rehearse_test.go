package cli

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// A drill on a service of its own sells to the seat and says so; what cannot be is one line and exit code 2.
func TestRehearsals(t *testing.T) {
	dir := t.TempDir()
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	run := console{}.run
	file := filepath.Join(dir, "sale.json")
	code, _, errs := run("drill", "--nodes", "1", "--ticketingd", server, "--buyers", "500", "--sections", "4", "--connections", "10", "--over", "0.2", "--seed", "1",
		"--die", "0", "--json="+file)
	var outcome struct {
		Passed bool `json:"passed"`
		Sold   int  `json:"sold"`
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &outcome)
	}
	if code != exitGood || err != nil || !outcome.Passed || outcome.Sold != 400 {
		t.Errorf("drill: exit code %d, %+v, %v: %s", code, outcome, err, errs)
	}
	if code, _, errs := run("bench", "--nodes", "1", "--ticketingd", server, "--workload", "mixed", "--duration", "0.3", "--warm", "0.1"); code != exitGood {
		t.Errorf("bench: exit code %d: %s", code, errs)
	}
	for _, args := range [][]string{
		{"drill", "--buyers", "0"}, {"drill", "--nodes", "1", "--servers", "127.0.0.1:1"}, {"drill", "--kill-leader", "1s"}, {"drill", "now"},
		{"bench", "--workload", "all"}, {"bench", "--key-bytes", "500", "--nodes", "1", "--ticketingd", server}, {"bench", "--tls", "off"},
		{"bench", "--servers", "127.0.0.1:1", "--tls", "nowhere"},
		{"drill", "--report", dir},
	} {
		if code, _, errs := run(args...); code != exitUsage || strings.Count(errs, "\n") != 1 {
			t.Errorf("%v: exit code %d, %q; want %d and one line", args, code, errs, exitUsage)
		}
	}
	for hint, args := range map[string][]string{ // order does not matter: each fails by itself
		"--json=sale.json": {"drill", "--json", "sale.json"},
		"requires --nodes": {"drill", "--servers", "127.0.0.1:1", "--kill-leader", "30s"},
		"--hold 2.5s":      {"drill", "--hold", "2.5", "--lease", "3"},
		"dial tcp":         {"bench", "--servers", "127.0.0.1:1, 127.0.0.1:2"},
	} {
		if _, _, errs := run(args...); !strings.Contains(errs, hint) || strings.Contains(errs, "no such host") {
			t.Errorf("%v: %q does not say %q", args, errs, hint)
		}
	}
}

// Without --servers a service of its own is loaded: TICKETING_ADDR may name the one that sells.
func TestRehearsalSparesTheServiceInUse(t *testing.T) {
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	inUse, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var visited atomic.Bool
	go func() { // ends with the listener
		for {
			c, err := inUse.Accept()
			if err != nil {
				return
			}
			visited.Store(true)
			c.Close()
		}
	}()
	defer inUse.Close()
	for _, args := range [][]string{
		{"drill", "--buyers", "50", "--sections", "2", "--connections", "2", "--over", "0.1", "--die", "0"},
		{"bench", "--connections", "2", "--duration", "0.3", "--warm", "0"},
	} {
		cmd, out := console{"TICKETING_ADDR": inUse.Addr().String()}.program(t, append(args, "--ticketingd", server)...)
		if err := cmd.Run(); err != nil || visited.Load() || !strings.Contains(out.String(), " (temporary)\n") {
			t.Errorf("%v: %v, loaded the service in use: %v:\n%s", args, err, visited.Load(), out)
		}
	}
	cmd, out := console{}.program(t, "bench", "--servers", inUse.Addr().String())
	if err := cmd.Run(); err == nil || !strings.HasPrefix(out.String(), "Target: "+inUse.Addr().String()+"\n") {
		t.Errorf("%v: it does not say what is loaded:\n%s", err, out)
	}
}

// Who reads only the first lines, as in drill 2>&1 | head, finds no servers and no folder afterwards. The signal for a broken pipe also
// comes for a connection to a server that was killed, and then the drill goes on.
func TestRehearsalThatNobodyReads(t *testing.T) {
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	for buyers, read := range map[string]bool{"100000": false, "2000": true} {
		dir := t.TempDir()
		cmd, _ := console{"TMPDIR": dir}.program(t, "drill", "--nodes", "1", "--ticketingd", server, "--buyers", buyers, "--connections", "10", "--over", "2", "--die", "0")
		cmd.Stderr = nil
		said, err := cmd.StderrPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(said, make([]byte, 1)); err != nil {
			t.Errorf("it said nothing: %v", err)
		}
		if read {
			_ = cmd.Process.Signal(syscall.SIGPIPE) // never fails: nobody has waited for it
			_, _ = io.Copy(io.Discard, said)
		}
		said.Close()
		if err := cmd.Wait(); (err == nil) != read {
			t.Errorf("%s buyers, read to the end %v: %v", buyers, read, err)
		}
		left, err := os.ReadDir(dir)
		left = slices.DeleteFunc(left, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), "ticketing-port-") }) // outside Linux
		if err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
	}
}
