package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const placeOfCrowd = "crowd: written by scripts/peers"

var crowdSizes = []int{1_000, 5_000, 50_000, 150_000}

// crowded is a peer whose Go client can be measured under a crowd.
type crowded interface {
	peer
	// crowdOrder says where its server is.
	crowdOrder() crowdOrder
}

func (o *ours) crowdOrder() crowdOrder {
	return crowdOrder{Addr: o.fleet.Nodes[0].Addr, Token: o.fleet.Token}
}

func (l *lockLibrary) crowdOrder() crowdOrder { return crowdOrder{Addr: l.process.Addr, Redis: true} }

// compareCrowds prints grants and lost leases against the size of a crowd, or writes them to their place in file.
func compareCrowds(ctx context.Context, server, programs string, runs int, length time.Duration, file string) error {
	if err := readyToWrite(ctx, file, placeOfCrowd); err != nil {
		return err
	}
	began := time.Now()
	library := &lockLibrary{programs: programs, recipe: plain}
	peers := []crowded{&ours{bin: server, nodes: 1}, library}
	var table strings.Builder
	table.WriteString("| callers | Ticketing, grants/s | leases lost | longest failed call, s | bsm/redislock, grants/s | leases lost | longest failed call, s |\n")
	table.WriteString("| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, size := range crowdSizes {
		results := map[crowded][]crowdResult{}
		order := slices.Clone(peers)
		for range runs {
			for _, p := range order {
				r, err := measureCrowd(ctx, p, size, length)
				if err != nil {
					return fmt.Errorf("%s, %d callers: %w", p.name(), size, err)
				}
				fmt.Fprintf(os.Stderr, "%-14s %7d callers: %+v\n", p.name(), size, r)
				results[p] = append(results[p], r)
			}
			slices.Reverse(order)
		}
		fmt.Fprintf(&table, "| %d | %s | %s |\n", size, crowdCells(results[peers[0]]), crowdCells(results[peers[1]]))
	}
	text := fmt.Sprintf("%s%s\nVersions: %s %s.\n", paper.Caption(typedCommand(), began, runs), &table, library.name(), library.version())
	if file == "" {
		fmt.Print(text)
		return nil
	}
	return paper.Replace(file, placeOfCrowd, text)
}

func crowdCells(results []crowdResult) string {
	var rates, lost, longest []float64
	for _, r := range results {
		rates = append(rates, r.GrantsPerSecond)
		lost = append(lost, float64(r.Lost))
		longest = append(longest, r.LongestFailure.Seconds())
	}
	return fmt.Sprintf("%s | %s | %.1f", paper.Spread(rates, 0), paper.Spread(lost, 0), paper.Median(longest))
}

// measureCrowd starts a new server, and a new process for the callers: a collapsed crowd cannot be stopped in any other way.
func measureCrowd(ctx context.Context, p crowded, callers int, length time.Duration) (result crowdResult, err error) {
	stop, err := startPeer(ctx, p)
	if err != nil {
		return result, err
	}
	defer stop()
	order := p.crowdOrder()
	order.Callers, order.Length = callers, length
	input, err := json.Marshal(order)
	if err != nil {
		return result, err
	}
	self, err := os.Executable()
	if err != nil {
		return result, err
	}
	process := exec.CommandContext(ctx, self, "-be-crowd")
	process.Stdin, process.Stderr = bytes.NewReader(input), os.Stderr
	output, err := process.Output()
	if err != nil {
		return result, err
	}
	err = json.Unmarshal(output, &result)
	return result, err
}

// lockLibrary is bsm/redislock, the lock on Redis that programs in Go use most, with the connections that its client opens by
// itself.
type lockLibrary struct{ redis }

func (l *lockLibrary) name() string { return "bsm/redislock" }

func (l *lockLibrary) version() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == "github.com/bsm/redislock" {
				return module.Version + " on Redis " + l.redis.version()
			}
		}
	}
	return "unknown"
}
