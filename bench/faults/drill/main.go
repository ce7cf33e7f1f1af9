// Command drill makes faults happen to a running service, records what its clients see, and checks that against the
// protocol. It decides which fault comes when, from a seed that it prints; it refuses to know how the service works.
//
//	drill [flags] NAME COUNT
package main

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
)

// defaultElection is the daemon's. The drill does not pass it on, so that each release runs with its own defaults.
const defaultElection = 300 * time.Millisecond

// drills by name. Those in a network of their own are in network.go. Each of slow.Faults is a drill too.
var drills = map[string]func(*drill) error{
	"single":        single,
	"calm":          calm,
	"kill-leader":   killLeader,
	"kill-follower": killFollower,
	"pause":         pauseLeader,
	"isolate":       isolateLeader,
	"amnesia":       amnesia,
	"kill-majority": killMajority,
	"recover":       recoverCluster,
	"replace":       replaceAll,
	"members":       members,
	"churn":         churn,
	"partition":     partition,
	"places":        places,
	"audit":         audited,
	"upgrade":       upgrade,
	powerCutName:    powerCut,
}

func usage() {
	names := slices.Collect(maps.Keys(drills))
	for _, fault := range slow.Faults {
		names = append(names, fault.Name)
	}
	slices.Sort(names)
	fmt.Fprintf(os.Stderr, "usage: drill [flags] NAME COUNT\nNAME: %s\n", strings.Join(names, " "))
	flag.PrintDefaults()
}

func parse() (*settings, error) {
	s := &settings{}
	flag.StringVar(&s.bin, "bin", "", "ticketingd (required)")
	flag.StringVar(&s.cli, "cli", "", "ticketing, which forms the cluster; without it FORM=auto does")
	flag.StringVar(&s.before, "before", "", "upgrade, power-cut, slow-*: ticketingd of the version before")
	flag.IntVar(&s.old, "old", 1, "slow-*, with -before: how many members run that version")
	flag.StringVar(&s.failover, "failover", "", "slow-*: also kill the leader, \"during\" the fault or just \"after\" it")
	flag.DurationVar(&s.stall, "stall", 0, "slow-freeze, slow-stalls: freeze for this long; 24s outlasts every lease, offer and idle time of the load")
	flag.BoolVar(&s.degraded, "degraded", false, "slow-freeze: the leader's disk works, one follower is dead, and the others are frozen")
	flag.IntVar(&s.nodes, "nodes", 3, "members: 3 or 5 (single: 1; power-cut and slow-freeze -reservations: also 1, with PERSIST=all)")
	flag.Uint64Var(&s.seed, "seed", uint64(time.Now().UnixNano()), "decides what happens when")
	flag.BoolVar(&s.durable, "durable", false, "nodes have a data directory")
	flag.DurationVar(&s.setElection, "election", 0, "election timeout (default: the daemon's, or 1s with -lossy)")
	expectCaught := flag.Bool("expect-caught", false, "-env sets TICKETING_PLANTED: stop and succeed when the rule expected for that bug is violated")
	flag.BoolVar(&s.strict, "strict", false, "fail too when an outage misses its goal; slow-*: or when an election reorders waiters")
	flag.BoolVar(&s.lossy, "lossy", false, "partition: 5 % loss and 25±20 ms delay on every link")
	flag.BoolVar(&s.places, "places", false, "replace, single, pause, isolate, partition: the load is a thousand waiters with places on one key, and 64 extended leases")
	flag.BoolVar(&s.reservations, "reservations", false, "add buyers that poll, abandon and reload over HTTP; single then runs with PERSIST=all")
	flag.DurationVar(&s.crowd, "crowd", 0, "kill-leader, partition, single: like -reservations, but the buyers are the mixed crowd of ticketing drill --semaphore, faults are about this far apart, and the audit log is verified")
	flag.StringVar(&s.shape, "shape", "", "partition: minority, majority, one-way, bridge or ring (default: these in turn); mtu, where links lose large packets; throttled, where a member catches up over 1 Mbit/s; or vanish, where its connections die during a snapshot")
	flag.BoolVar(&s.peerTLS, "peer-tls", false, "members use mutual TLS between them")
	flag.StringVar(&s.simdisk, "simdisk", "", "power-cut, slow-*: the program in bench/internal/disk/simdisk")
	flag.StringVar(&s.during, "during", "write", "power-cut: cut the power during a write, a snapshot, a segment's rotation or a recovery")
	flag.StringVar(&s.keep, "keep", "", "directory for logs and data, kept afterwards (default: a temporary one, kept on failure)")
	flag.StringVar(&s.network, "network", "", "used by the drill itself: the network it runs in")
	flag.DurationVar(&s.limit, "limit", time.Hour, "stop after this time, whatever the count")
	flag.Var(&s.env, "env", "a further setting of the nodes, NAME=value; may be repeated")
	flag.Usage = usage
	flag.Parse()
	s.fault = slow.Named(flag.Arg(0))
	if flag.NArg() != 2 || s.bin == "" || (drills[flag.Arg(0)] == nil && s.fault == nil) {
		return nil, fmt.Errorf("drill: want -bin, a name and a count")
	}
	if flag.Arg(0) != powerCutName && s.fault == nil && (flag.Arg(0) == "upgrade") != (s.before != "") {
		return nil, fmt.Errorf("drill: upgrade wants -before, and only power-cut and slow-* may also have it")
	}
	count, err := strconv.Atoi(flag.Arg(1))
	if err != nil || count < 1 || count > 100_000 {
		return nil, fmt.Errorf("drill: count %q: want 1 to 100000", flag.Arg(1))
	}
	if *expectCaught {
		s.expected, err = expectedRule(s.env)
		if err != nil {
			return nil, err
		}
	}
	s.name, s.count = flag.Arg(0), count
	s.places = s.places || s.name == "places"
	if s.crowd < 0 || (s.crowd > 0 && !slices.Contains([]string{"kill-leader", "partition", "single"}, s.name)) {
		return nil, fmt.Errorf("drill: -crowd wants a positive duration, and kill-leader, partition or single")
	}
	s.reservations = s.reservations || s.crowd > 0
	if s.recovers() && (s.cli == "" || s.reservations || s.nodes == 1) {
		return nil, fmt.Errorf("drill: recover wants -cli and a cluster, and has reservations of its own")
	}
	s.durable = s.durable || s.name == "recover"
	if s.shape == shapeVanish {
		s.durable, s.env = true, append(s.env, "MAX_KEYS=16777216") // the keys of earlier rounds are still held
	}
	switch {
	case s.name == "single":
		s.nodes, s.durable = 1, s.durable || s.reservations
	case s.name == powerCutName:
		s.durable = true
		if err := s.checkPowerCut(); err != nil {
			return nil, err
		}
	case s.nodes == 1 && s.name == "slow-freeze" && s.reservations && !s.degraded: // with PERSIST=all
	case s.nodes != 3 && s.nodes != 5:
		return nil, fmt.Errorf("drill: %d nodes: want 3 or 5", s.nodes)
	}
	if err := s.aggravations.check(s.name); err != nil {
		return nil, err
	}
	if s.fault != nil {
		s.durable = true
		if err := s.checkSlow(); err != nil {
			return nil, err
		}
	}
	if s.reservations && !s.durable && (s.name == "kill-majority" || s.name == "amnesia") {
		return nil, fmt.Errorf("drill: %s loses the state of a quorum, and with it all reservations", s.name)
	}
	if s.lossy {
		s.setElection = cmp.Or(s.setElection, time.Second)
	}
	s.election = cmp.Or(s.setElection, defaultElection)
	return s, nil
}

func main() {
	// A node dies with the thread that started it (daemon.DieWithUs), so that must be one that never ends.
	runtime.LockOSThread()
	s, err := parse()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		usage()
		os.Exit(exitUsage)
	}
	ok, err := run(s, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	if !ok {
		os.Exit(exitFailed)
	}
}
