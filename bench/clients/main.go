// Command clients compares the Python and Ruby clients with locks on Redis, and prints a Markdown table. scripts/bench-clients runs it
// from the root of the repository.
//
// Each language has a driver, which takes the addresses of Ticketing and Redis. For each line "SIDE CALLERS SECONDS" it acquires and
// releases uncontended keys, and answers "PAIRS SECONDS CPU_SECONDS".
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/paper"
)

// comparison is one row of the table.
type comparison struct {
	name    string
	peer    string
	driver  []string
	callers int
}

// turn is what one side did in one round.
type turn struct{ perSecond, cpuMicros float64 }

// round has the turns of Ticketing and Redis, in the order of sides.
type round [2]turn

var sides = [2]string{"ticketing", "redis"}

func main() {
	rounds := flag.Int("rounds", 9, "rounds of each comparison, after one to warm up")
	length := flag.Duration("measure", 700*time.Millisecond, "time of one side in one round")
	flag.Parse()
	if *rounds < 1 || *length <= 0 {
		fmt.Fprintln(os.Stderr, "clients: --rounds and --measure must be positive")
		os.Exit(2)
	}
	if err := run(*rounds, *length); err != nil {
		fmt.Fprintln(os.Stderr, "clients:", err)
		os.Exit(1)
	}
}

func run(rounds int, length time.Duration) error {
	dir, err := os.MkdirTemp("", "ticketing-clients")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	bin, err := daemon.Build(context.Background(), daemon.Product, dir)
	if err != nil {
		return err
	}
	ticketing, err := daemon.StartProduct(daemon.Options{Bin: bin, HTTP: true})
	if err != nil {
		return err
	}
	defer ticketing.Kill()
	redis, redisAddr, err := startRedis(dir)
	if err != nil {
		return err
	}
	defer redis.Kill()

	python := []string{"python", "-B", "bench/clients/python_locks.py", ticketing.HTTP, redisAddr}
	ruby := []string{"ruby", "bench/clients/ruby_locks.rb", ticketing.Addr, redisAddr}
	fmt.Println("| client | peer | pairs/s | the peer's | ratio | client CPU per pair, µs | the peer's |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- |")
	for _, c := range []comparison{
		{"Python `hold`, one thread", "redis-py's `Lock`", python, 1},
		{"Python `hold`, 32 asyncio tasks", "redis-py's asyncio `Lock`", python, 32},
		{"Ruby's block, one thread", "a lock on redis-rb", ruby, 1},
		{"Ruby's block, 32 threads", "a lock on redis-rb, a connection each", ruby, 32},
	} {
		results, err := c.measure(rounds, length)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		fmt.Println(c.row(results))
	}
	return nil
}

// startRedis does not wait for the server. The drivers do.
func startRedis(dir string) (*daemon.Process, string, error) {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return nil, "", err
	}
	port := ports[0].Client
	args := []string{"--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--save", "", "--dir", dir}
	redis, err := daemon.Start(daemon.Options{Bin: "redis-server", Args: args})
	return redis, daemon.Loopback(port), err
}

// measure runs both sides in one process of the driver. They take turns at going first.
func (c comparison) measure(rounds int, length time.Duration) ([]round, error) {
	driver := exec.Command(c.driver[0], c.driver[1:]...)
	driver.Stderr = os.Stderr
	orders, err := driver.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := driver.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := driver.Start(); err != nil {
		return nil, err
	}
	results := make([]round, 1+rounds)
	for i := 0; i < 2*len(results) && err == nil; i++ {
		number := i / 2
		side := (i + number) % 2
		results[number][side], err = takeTurn(orders, answers, sides[side], c.callers, length)
	}
	orders.Close()
	if failure := driver.Wait(); failure != nil {
		return nil, failure
	}
	return results[1:], err
}

func takeTurn(orders io.Writer, answers io.Reader, side string, callers int, length time.Duration) (turn, error) {
	if _, err := fmt.Fprintln(orders, side, callers, length.Seconds()); err != nil {
		return turn{}, err
	}
	var pairs, seconds, cpuSeconds float64
	if _, err := fmt.Fscanln(answers, &pairs, &seconds, &cpuSeconds); err != nil {
		return turn{}, fmt.Errorf("the driver's answer: %w", err)
	}
	return turn{perSecond: pairs / seconds, cpuMicros: 1e6 * cpuSeconds / pairs}, nil
}

func (c comparison) row(results []round) string {
	cell := func(digits int, figure func(round) float64) string {
		var values []float64
		for _, r := range results {
			values = append(values, figure(r))
		}
		return paper.Spread(values, digits)
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s |", c.name, c.peer,
		cell(0, func(r round) float64 { return r[0].perSecond }),
		cell(0, func(r round) float64 { return r[1].perSecond }),
		cell(2, func(r round) float64 { return r[0].perSecond / r[1].perSecond }),
		cell(0, func(r round) float64 { return r[0].cpuMicros }),
		cell(0, func(r round) float64 { return r[1].cpuMicros }))
}
