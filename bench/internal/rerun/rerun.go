// Package rerun runs this program again inside a network that is made for it.
package rerun

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
)

// InNetwork makes a network, and runs this program in the namespace of its clients, with "-network NAME" before its arguments.
// It passes interrupts on, removes the network afterwards, and reports whether the program succeeded.
func InNetwork(nodes int, link netlab.Link, out io.Writer) (ok bool, err error) {
	self, err := os.Executable()
	if err != nil {
		return false, err
	}
	lab, err := netlab.New(nodes, link)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	line := append(lab.ClientPrefix(), self, "-network", lab.Name())
	cmd := exec.Command(line[0], append(line[1:], os.Args[1:]...)...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	cmd.SysProcAttr = daemon.DieWithUs()
	if err := cmd.Start(); err != nil {
		return false, err
	}
	signals := make(chan os.Signal, 2) // the signal package drops what nobody takes
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	ended := make(chan error, 1)        // one end: the goroutine never waits
	go func() { ended <- cmd.Wait() }() // ends with the process
	for {
		select {
		case sig := <-signals:
			_ = cmd.Process.Signal(sig) // it may just have ended
		case err := <-ended:
			return err == nil, nil
		}
	}
}
