// Command phpports shows whether a busy PHP host runs out of ports. It makes a network namespace for PHP-FPM and one for a node,
// and requests a page with one hold at a fixed rate. It prints the rate, the failures and the sockets in TIME_WAIT, and fails
// if a hold has failed or the rate was missed.
//
//	go run ./bench/tables/phpports [-haproxy] [-rate 1000] [-length 2m]
//
// Run it as root from the root of the repository. It needs iproute2, nftables, and PHP-FPM with curl.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/netlab"
	"github.com/ticketing-go/ticketing/bench/internal/rerun"
)

const (
	maxRate    = 10_000 // holds per second
	maxLength  = 10 * time.Minute
	maxWorkers = 256
)

type settings struct {
	rate, workers int
	length        time.Duration
	fpm           string
	haproxy       bool
	network       string
}

func main() {
	runtime.LockOSThread() // a process dies with the thread that started it
	var s settings
	flag.IntVar(&s.rate, "rate", 1000, "holds per second")
	flag.DurationVar(&s.length, "length", 2*time.Minute, "time of the load")
	flag.IntVar(&s.workers, "workers", 16, "workers of PHP-FPM")
	flag.StringVar(&s.fpm, "php-fpm", "php-fpm", "the program of PHP-FPM")
	flag.BoolVar(&s.haproxy, "haproxy", false, "run deploy/haproxy.cfg on PHP's host")
	flag.StringVar(&s.network, "network", "", "used by the program itself: the network that it has made")
	flag.Parse()
	if err := run(s); err != nil {
		fmt.Fprintln(os.Stderr, "phpports:", err)
		os.Exit(1)
	}
}

func run(s settings) error {
	switch {
	case s.rate < 1 || s.rate > maxRate:
		return fmt.Errorf("-rate must be 1 to %d", maxRate)
	case s.length < time.Second || s.length > maxLength:
		return fmt.Errorf("-length must be 1s to %v", maxLength)
	case s.workers < 1 || s.workers > maxWorkers:
		return fmt.Errorf("-workers must be 1 to %d", maxWorkers)
	case s.network != "":
		return runInNetwork(s)
	}
	ok, err := rerun.InNetwork(1, netlab.Link{}, os.Stdout)
	if err == nil && !ok {
		return errors.New("the run has failed")
	}
	return err
}

func runInNetwork(s settings) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "ticketing-phpports-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	shop := &shop{settings: s, dir: dir}
	defer shop.kill()
	if err := shop.start(ctx); err != nil {
		return err
	}
	return shop.measure(ctx)
}
