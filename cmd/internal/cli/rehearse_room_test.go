package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDrillOfAWaitingRoom(t *testing.T) {
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "room.json")
	code, _, errs := console{}.run("drill", "--semaphore", "--ticketingd", server, "--buyers", "5", "--leave", "0", "--over", "0", "--visit", "10ms", "--json="+file)
	var outcome struct {
		Admitted int
		Mix      struct{ Hide float64 }
	}
	text, _ := os.ReadFile(file)
	if err := json.Unmarshal(text, &outcome); err != nil || code != exitGood || outcome.Admitted != 5 || outcome.Mix.Hide != 0 {
		t.Errorf("exit code %d, %+v, %v: %s", code, outcome, err, errs)
	}
}

func TestMisuseOfAWaitingRoomDrill(t *testing.T) {
	for args, hint := range map[string]string{
		"--semaphore door":                          "takes no name",
		"--capacity 5":                              "--capacity requires --semaphore",
		"--enter":                                   "--enter requires --url",
		"--semaphore --seats 5":                     "--seats does not apply with --semaphore",
		"--semaphore --gates 2":                     "not both",
		"--semaphore --rate 5":                      "N/s or N/m",
		"--semaphore --leave 0.7 --hide 0.4":        "add up to at most 1",
		"--semaphore --leave NaN":                   "add up to at most 1",
		"--semaphore --buyers 0":                    "--buyers",
		"--semaphore --capacity 0":                  "--capacity",
		"--semaphore --max-p99 0":                   "--max-p99",
		"--semaphore --max-p99 1h":                  "--max-p99",
		"--semaphore --visit 1h":                    "--visit",
		"--semaphore --servers 127.0.0.1:1":         "needs --admin",
		"--gates 1 --codes missing.csv":             "--codes: ",
		"--gates 1 --addresses 1000000":             "--addresses",
		"--url 127.0.0.1:1 --places-per-address 1":  "does not apply with --url",
		"--keep-connections":                        "requires --url",
		"--gates 0":                                 "--gates",
		"--url 127.0.0.1:1 --nodes 3":               "--nodes does not apply with --url",
		"--url 127.0.0.1:1 --capacity 3":            "needs --done",
		"--url 127.0.0.1:1 --done //127.0.0.1:2/ok": "--done must be a path",
		"--url http://me:secret@127.0.0.1:1":        "without credentials",
	} {
		code, _, errs := console{}.run(append([]string{"drill"}, strings.Fields(args)...)...)
		if code != exitUsage || !strings.Contains(errs, hint) || strings.Count(errs, "\n") != 1 || strings.Contains(errs, "secret") {
			t.Errorf("%s: exit code %d, %q; want %q", args, code, errs, hint)
		}
	}
}
