// Package testnode starts a server for runnable examples, which have no testing.T.
package testnode

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// Start runs a standalone node with the HTTP API on free loopback ports, or panics. The caller kills it.
// Its tokens start at 1, so that an example can print them.
func Start() *daemon.Process {
	bin := filepath.Join(os.Getenv("TICKETING_PREBUILT"), "ticketingd")
	if _, err := os.Stat(bin); err != nil {
		dir := must(os.MkdirTemp("", "ticketing-example-"))
		defer func() { _ = os.RemoveAll(dir) }()
		bin = filepath.Join(dir, "ticketingd")
		// The example's own module may lack the server's dependencies.
		root := goCommand("list", "-m", "-f", "{{.Dir}}", "github.com/ticketing-go/ticketing")
		goCommand("run", "-C", root, "-exec", "cp", "./cmd/ticketingd", bin) // see daemon.Build
	}
	return must(daemon.StartProduct(daemon.Options{Bin: bin, HTTP: true, Env: []string{"FIRST_TOKEN=1"}}))
}

func goCommand(args ...string) string {
	cmd := exec.CommandContext(context.Background(), "go", args...)
	cmd.Stderr = os.Stderr
	return strings.TrimSpace(string(must(cmd.Output())))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
