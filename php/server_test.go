package php

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var serverCases = []programCase{
	{name: "expiry", want: "free expired not_found\nnot_found true"},
	{name: "two servers", want: "true in\nno_response held", log: "has stopped answering"},
	{name: "failed start", want: "true\ntrue\ntrue"},
	{name: "fatal error", want: "no_response", log: "the test has crashed", fatal: true},
	{name: "killed runner", want: "free\nended"},
	{name: "frozen server", want: "no_response\nunconfirmed true\ntrue 2", log: "not released"},
}

// TestTestingServer tests the server for an application's tests, and with it the time limits of calls.
func TestTestingServer(t *testing.T) {
	slow.Test(t) // builds the server
	t.Parallel()
	program, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	for _, c := range serverCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			s.Env = append(s.Env, "TICKETINGD="+program)
			c.check(s, "testdata/server.php")
		})
	}
	t.Run("PHPUnit", func(t *testing.T) {
		t.Parallel()
		runPrintedTest(t, filepath.Dir(program))
	})
}

// runPrintedTest runs the manual's test with PHPUnit, which must find ticketingd on the PATH.
func runPrintedTest(t *testing.T, programs string) {
	phpunit, err := exec.LookPath("phpunit")
	if err != nil {
		t.Skip("needs PHPUnit")
	}
	test := filepath.Join(t.TempDir(), "CartTest.php")
	must(t, os.WriteFile(test, []byte(printedProgram(t, "phpunit")), 0o600))
	s := newShop(t)
	s.Env = append(s.Env, "TICKETINGD=", "PATH="+programs+string(filepath.ListSeparator)+os.Getenv("PATH"))
	out, err := s.Command("-d", "auto_prepend_file=hold.php", phpunit, "--no-configuration", "--do-not-cache-result",
		"--bootstrap", "src/Testing/Server.php", test).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "OK (1 test, 1 assertion)") {
		t.Errorf("PHPUnit ended with %v:\n%s", err, out)
	}
}
