package operator

import (
	"context"
	"flag"
	"os"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// ticketingd is the path of the server that all tests start.
var ticketingd string

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the parallel tests mostly wait
	dir, err := os.MkdirTemp("", "ticketing-operator-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ticketingd, err = daemon.Build(context.Background(), daemon.Product, dir)
	if err != nil {
		panic(err)
	}
	m.Run()
}
