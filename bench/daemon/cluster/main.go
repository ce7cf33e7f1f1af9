// Command cluster starts a cluster of ticketingd processes on loopback, forms it, and keeps it until it is told to stop. It
// decides what is printed, and what lines on standard input do; how nodes are started is package fleet's. The main goroutine
// owns the nodes; one goroutine a process waits for its end, one reads standard input.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const formTimeout = 60 * time.Second

type options struct {
	server    string
	cli       string
	nodes     int
	supervise time.Duration // below 0: not
	data      string
	json      bool
	interop   bool
}

func main() {
	var o options
	seconds := flag.Float64("supervise", -1, "restart an exited node after `SECONDS`; negative disables restarts")
	flag.StringVar(&o.server, "server", "", "ticketingd")
	flag.StringVar(&o.cli, "cli", "", "ticketing")
	flag.IntVar(&o.nodes, "nodes", 3, "number of nodes, 3 or 5")
	flag.StringVar(&o.data, "data", "", "`DIR` for the nodes' data directories; without it all state is in memory")
	flag.BoolVar(&o.json, "json", false, "print the cluster state as one line of JSON after every change")
	flag.BoolVar(&o.interop, "interop", false, "run under the interop harness: serve all protocol versions, with addresses and token from INTEROP_*")
	flag.Parse()
	o.supervise = time.Duration(*seconds * float64(time.Second))
	if flag.NArg() > 0 || o.nodes != 3 && o.nodes != 5 || o.server == "" || o.cli == "" {
		fmt.Fprintln(os.Stderr, "usage: scripts/cluster [--nodes 3|5] [--supervise SECONDS] [--data DIR] [--json] [--interop]")
		os.Exit(2)
	}
	o.json = o.json || o.interop
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// cluster is the nodes and who they are to the outside; the main goroutine's.
type cluster struct {
	*fleet.Fleet
	o           options
	wires       []wire
	fingerprint string
	ended       chan *fleet.Node
}

func run(o options) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir := o.data
	if dir == "" {
		if dir, err = os.MkdirTemp("", "ticketing-cluster-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	} else if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// Room for each node's end, so that none has to wait for the main goroutine when that is gone.
	c := &cluster{o: o, ended: make(chan *fleet.Node, 64)}
	settings := fleet.Options{Bin: o.server, CLI: o.cli, Nodes: o.nodes, Dir: dir, Durable: o.data != "", Open: true, HTTP: true, Env: os.Environ()}
	if o.interop {
		if c.wires, err = interopWires(o.nodes); err != nil {
			return err
		}
		settings.Own = c.ownSettings
	}
	if c.Fleet, err = fleet.New(settings); err != nil {
		return err
	}
	defer c.Stop()
	forming, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	if err := c.Start(forming); err != nil {
		return err
	}
	if c.fingerprint, err = fingerprint(c.Nodes[0].Admin); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		c.watch(n)
	}
	c.show()
	lines := make(chan string)    // unbuffered: a line is done before the next is read
	go readLines(os.Stdin, lines) // ends with its input, or with the process
	return c.serve(ctx, lines)
}

// watch tells of the end of the process that the node has now.
func (c *cluster) watch(n *fleet.Node) {
	go func(exited <-chan struct{}) { // ends with the process
		<-exited
		select {
		case c.ended <- n:
		default: // nobody looks any more
		}
	}(n.Exited())
}

// readLines ends with its input, or with the process.
func readLines(in io.Reader, lines chan<- string) {
	s := bufio.NewScanner(in)
	for s.Scan() {
		lines <- s.Text()
	}
}

// serve starts dead nodes again, as told or by itself, until ctx ends.
func (c *cluster) serve(ctx context.Context, lines <-chan string) error {
	again := make(chan *fleet.Node, len(c.Nodes)) // a place for each
	for {
		select {
		case <-ctx.Done():
			return nil
		case n := <-c.ended:
			if n.Running() {
				continue // started again meanwhile
			}
			c.say("slot %d exited", n.Slot)
			if c.o.supervise >= 0 {
				time.AfterFunc(c.o.supervise, func() { again <- n })
			}
		case n := <-again:
			c.restart(n)
		case line := <-lines:
			words := strings.Fields(line)
			if len(words) != 2 || words[0] != "restart" {
				c.say("unknown command %q; use restart SLOT", line)
				continue
			}
			slot, err := strconv.Atoi(words[1])
			if err != nil || slot < 0 || slot >= len(c.Nodes) {
				c.say("slot %q: must be in 0..%d", words[1], len(c.Nodes)-1)
				continue
			}
			c.restart(c.Nodes[slot])
		}
	}
}

// restart starts a node that is dead, or kills one that lives first, and shows the cluster as it is then.
func (c *cluster) restart(n *fleet.Node) {
	n.Kill()
	if err := n.Start(); err != nil {
		c.say("slot %d: %v", n.Slot, err)
		return
	}
	c.watch(n)
	c.show()
}

// fingerprint asks an admin page who the cluster is.
func fingerprint(admin string) (string, error) {
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + admin + "/status")
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var page struct {
		Fingerprint string `json:"identity_fingerprint"`
	}
	err = json.NewDecoder(resp.Body).Decode(&page)
	return page.Fingerprint, err
}

// show prints what a person, or a program, needs to use the cluster.
func (c *cluster) show() {
	clients, admins, apis, pids := map[string][]string{}, []string{}, []string{}, []int{}
	for _, n := range c.Nodes {
		clients["v1"] = append(clients["v1"], n.Addr)
		admins = append(admins, n.Admin)
		apis = append(apis, n.HTTP)
		pids = append(pids, n.PID())
	}
	for _, w := range c.wires {
		clients[w.name] = w.addresses
	}
	if c.o.json {
		json.NewEncoder(os.Stdout).Encode(struct {
			Clients     map[string][]string `json:"clients"`
			Admin       []string            `json:"admin"`
			HTTP        []string            `json:"http"`
			PIDs        []int               `json:"pids"`
			Fingerprint string              `json:"identity_fingerprint"`
		}{clients, admins, apis, pids, c.fingerprint})
		return
	}
	fmt.Println("identity_fingerprint", c.fingerprint)
	for _, n := range c.Nodes {
		fmt.Printf("slot %d  clients %s  peer %s  admin http://%s/status  api http://%s  pid %d  log %s\n",
			n.Slot, n.Addr, n.Peer, n.Admin, n.HTTP, n.PID(), n.LogFile())
	}
	fmt.Printf("lock: TICKETING_ADDR=%s ticketing lock seat-12 -- echo locked\n", strings.Join(clients["v1"], ","))
	fmt.Printf("reserve: curl -X PUT -d '{\"keys\":[\"seat-12\"]}' http://%s/v1/reservations/cart-1\n", c.Nodes[0].HTTP)
	fmt.Printf("members: PEER_TOKEN_FILE=%s ticketing members --peer %s\n", c.PeerTokenFile(), c.Nodes[0].Peer)
	fmt.Println("Press Ctrl-C to stop the cluster, or enter `restart SLOT` to restart a node")
}

func (c *cluster) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "cluster: "+format+"\n", args...)
}
