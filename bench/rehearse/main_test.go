package rehearse

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// builds has a function for each program's package, which builds it once for all tests.
var builds = map[string]func() (string, error){}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "ticketing-rehearse-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, pkg := range []string{daemon.Product, daemon.CLI, daemon.Ceiling} {
		builds[pkg] = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), pkg, dir) })
	}
	testenv.Clear()
	m.Run()
}

func build(t *testing.T, pkg string) string {
	t.Helper()
	bin, err := builds[pkg]()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}
