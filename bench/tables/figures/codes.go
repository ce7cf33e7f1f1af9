package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	// guessGap is the pause between the requests that probe a gate during a reload.
	guessGap = 2 * time.Millisecond
)

var (
	codesStart  = &definition{load: "1,000,000 codes with links, names and addresses", figure: "start of the gate, s", absolute: true, digits: 1}
	codesReload = &definition{load: codesStart.load, figure: "file replaced → new code accepted, s", absolute: true, digits: 1}
	codesStall  = &definition{load: codesStart.load, figure: "slowest request during that reload, ms", absolute: true, digits: 1}
	codesMemory = &definition{load: codesStart.load, figure: "the gate's peak RSS, MiB", absolute: true}
	codesIdle   = &definition{load: codesStart.load, figure: "its RSS after the start, MiB", absolute: true}
)

// codes measures a gate that starts with a list made by `ticketing gate codes`, and then reloads it with one more code.
func (c *command) codes(r *report, _ int) error {
	const lateCode = "7K3M-9QXA-B2CD-W4TZ"
	dir, err := os.MkdirTemp("", "ticketing-figures-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path, next := filepath.Join(dir, "codes.csv"), filepath.Join(dir, "next.csv")
	list, err := c.issueCodes(path)
	if err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(path, list, 0o600), os.WriteFile(next, append(list, lateCode...), 0o600)); err != nil {
		return err
	}

	return withSaleOf(c.server, 1, func(s *sale) error {
		started := time.Now()
		gate, err := launch.Gate(context.Background(), daemon.Options{
			Bin:  c.cli,
			Args: []string{"--metrics", daemon.Loopback(0), "--forward-auth", "--codes", path, "--ticketing", s.leader.HTTP},
			Env:  []string{"TICKETING_GATE_SECRET=" + token, "TICKETING_CLIENT_TOKEN=" + s.Token},
		})
		if err != nil {
			return err
		}
		defer gate.Kill()
		r.add(codesStart, time.Since(started).Seconds(), 0)
		idle, err := gate.RSS()
		if err != nil {
			return err
		}
		r.add(codesIdle, float64(idle)/(1<<20), 0)

		replaced := time.Now()
		if err := os.Rename(next, path); err != nil {
			return err
		}
		slowest, err := guessUntilAccepted(gate.Addr, lateCode)
		if err != nil {
			return fmt.Errorf("%w: %s", err, gate.Log())
		}
		r.add(codesReload, time.Since(replaced).Seconds(), 0)
		r.add(codesStall, slowest.Seconds()*1e3, 0)
		peak, err := gate.PeakRSS()
		r.add(codesMemory, float64(peak)/(1<<20), 0)
		return err
	})
}

// issueCodes returns a list with a code for each of the scale's buyers. It uses path for the members.
func (c *command) issueCodes(path string) ([]byte, error) {
	members := bytes.NewBufferString("name,email\n")
	for i := range c.scale.waiters {
		fmt.Fprintf(members, "Member %d,member%d@example.com\n", i, i)
	}
	if err := os.WriteFile(path, members.Bytes(), 0o600); err != nil {
		return nil, err
	}
	return exec.CommandContext(context.Background(), c.cli, "gate", "codes", path, "--url", "https://tickets.example.com/event").Output()
}

// guessUntilAccepted sends a code until the gate knows it, and returns the longest time that a rejection took.
func guessUntilAccepted(addr, code string) (slowest time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	browser := visitor.Browser{Client: &http.Client{Transport: &http.Transport{}}}
	defer browser.Client.CloseIdleConnections()
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/.gate/code", strings.NewReader("code="+code))
		if err != nil {
			return 0, err
		}
		sent := time.Now()
		response, err := browser.Send(request)
		switch {
		case err != nil:
			return 0, err
		case response.Status == http.StatusOK:
			return slowest, nil
		case response.Status != http.StatusUnprocessableEntity:
			return 0, fmt.Errorf("a code got status %d", response.Status)
		}
		slowest = max(slowest, time.Since(sent))
		time.Sleep(guessGap)
	}
}
