package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// wire is one that the interop harness speaks besides v1: its name there, the settings of its listener, and an address for
// each slot, which the harness may give in the environment.
type wire struct {
	name, setting, advertise, given string
	addresses                       []string
}

// interopWires takes the addresses that the harness gives, and chooses the others.
func interopWires(nodes int) ([]wire, error) {
	wires := []wire{
		{name: "v3", setting: "LISTEN_V3", given: "INTEROP_V3"},
		{name: "0.3", setting: "LISTEN_0_3", advertise: "ADVERTISE_0_3", given: "INTEROP_0_3"},
		{name: "0.1", setting: "LISTEN_0_1", advertise: "ADVERTISE_0_1", given: "INTEROP_0_1"},
	}
	ports, err := daemon.FreePorts(nodes * len(wires))
	if err != nil {
		return nil, err
	}
	for i := range wires {
		w := &wires[i]
		if list := os.Getenv(w.given); list != "" {
			w.addresses = strings.Split(list, ",")
		} else {
			for _, p := range ports[i*nodes : (i+1)*nodes] {
				w.addresses = append(w.addresses, daemon.Loopback(p.Client))
			}
		}
		if len(w.addresses) != nodes {
			return nil, fmt.Errorf("%s: want %d addresses", w.given, nodes)
		}
	}
	return wires, nil
}

// ownSettings are the wires of a node and the harness's client token.
func (c *cluster) ownSettings(n *fleet.Node) []string {
	env := []string{"CLIENT_TOKENS=" + os.Getenv("INTEROP_TOKEN")}
	for _, w := range c.wires {
		env = append(env, w.setting+"="+w.addresses[n.Slot])
		if w.advertise != "" {
			env = append(env, w.advertise+"="+w.addresses[n.Slot])
		}
	}
	return env
}
