package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// secondHost is where members move to when they keep their names, and so their ports.
const secondHost = "127.0.0.2"

func hostName(slot int) string { return fmt.Sprintf("slot%d.ticketing.test", slot) }

func withHost(addr, host string) string {
	_, port, _ := net.SplitHostPort(addr) // the fleet has joined them
	return net.JoinHostPort(host, port)
}

// onSecondHost gives spare the ports of n, on another host.
func onSecondHost(spare, n *fleet.Node) {
	spare.Addr = withHost(n.Addr, secondHost)
	spare.Peer = withHost(n.Peer, secondHost)
	spare.Admin = withHost(n.Admin, secondHost)
	spare.HTTP = withHost(n.HTTP, secondHost)
}

// rerunWithOwnHosts runs this program in a mount namespace, in which /etc/hosts is a temporary file.
func rerunWithOwnHosts() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	hosts, err := os.CreateTemp("", "ticketing-hosts-")
	if err != nil {
		return err
	}
	const script = `mount --bind "$0" /etc/hosts && exec "$@" -hosts "$0"`
	args := append([]string{"--map-root-user", "--mount", "sh", "-c", script, hosts.Name(), self}, os.Args[1:]...)
	cmd := exec.Command("unshare", args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, daemon.DieWithUs()
	return errors.Join(cmd.Run(), hosts.Close(), os.Remove(hosts.Name()))
}

// pointNames makes each name resolve to its member. The file keeps its length and is not truncated, so no lookup misses a name.
func (d *drill) pointNames() error {
	var text strings.Builder
	text.WriteString("127.0.0.1 localhost\n")
	for slot, n := range d.fleet.Members {
		host, _, _ := net.SplitHostPort(n.Addr) // the fleet has joined them
		text.WriteString(host + " " + hostName(slot) + "\n")
	}
	file, err := os.OpenFile(d.hosts, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text.String())
	return errors.Join(err, file.Close())
}
