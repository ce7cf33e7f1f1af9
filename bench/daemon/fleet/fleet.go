// Package fleet starts, stops, kills and pauses the processes of a service: one node, or the members of a cluster on loopback
// or in network namespaces. It decides which settings they get (CONFIGURATION.md) and when they count as ready; it refuses to
// know what clients say to them. A Fleet belongs to one goroutine; Node.Number may be read, and WatchCores run, by any.
package fleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const formTimeout = 20 * time.Second

// Errors of a fleet.
var (
	ErrNotReady = errors.New("fleet: not ready in time")
	ErrRunning  = errors.New("fleet: still running")
)

// Options of a fleet.
type Options struct {
	Bin      string        // the daemon
	CLI      string        // the command line, which forms the cluster; empty: FORM=auto on the first start
	Nodes    int           // 1: single mode
	Spares   bool          // each slot has a second address, for a node to move there
	Dir      string        // for logs, secrets and data; made by the caller, removed by the caller
	Durable  bool          // with DATA_DIR; a fleet made again in the same Dir goes on from it, at the same ports
	Home     string        // HOME of the nodes, which then get no DATA_DIR unless Durable; empty: they stay in memory
	Open     bool          // no client token but what Env says
	HTTP     bool          // every node serves the HTTP API, at Node.HTTP
	Clients  []string      // names, each with a token of its own (ClientToken) besides the one without a name
	Election time.Duration // 0: the daemon's own, or what Env says
	Env      []string      // further settings; those that the fleet decides come after them
	// Own are further settings of one node; nil: none.
	Own func(n *Node) []string
	// Host is the address of a slot, and Prefix what its process is started with; nil: loopback and nothing.
	Host   func(slot int) string
	Prefix func(slot int) []string
	// Name is the host name by which members know and advertise a slot; nil: its address.
	Name func(slot int) string
}

// Fleet is a service under drill.
type Fleet struct {
	Options
	Nodes     []*Node // by place: one address each, those behind the first Options.Nodes spare
	Members   []*Node // by slot: whom the operator takes for the members, and names in CLUSTER
	Token     string  // client token; empty where Options.Open is set
	formed    bool
	peerToken string
}

// Node is one member, or what could become one, which may be started again and again.
type Node struct {
	Slot  int
	Place int    // index in Fleet.Nodes
	Addr  string // for clients
	Admin string
	Peer  string
	HTTP  string // of the HTTP API, with Options.HTTP
	Bin   string // the daemon that it is started with from now on; empty: Options.Bin

	fleet   *Fleet
	starts  atomic.Int32
	pid     atomic.Int64    // of the process that was last started
	process *daemon.Process // the same; nil: none yet
	log     *os.File
}

// New makes a fleet that is not started. Its ports are free when it is made.
func New(o Options) (*Fleet, error) {
	f := &Fleet{Options: o, Token: rand.Text(), peerToken: rand.Text()}
	if o.Open {
		f.Token = ""
	}
	clients := f.Token
	for _, name := range o.Clients {
		clients += "\n" + f.ClientToken(name) + " " + name
	}
	for name, what := range map[string]string{"client": clients, "peer": f.peerToken} { // order does not matter
		if err := os.WriteFile(filepath.Join(o.Dir, name+".token"), []byte(what+"\n"), 0o600); err != nil {
			return nil, err
		}
	}
	if f.Host == nil {
		f.Host = func(int) string { return "127.0.0.1" }
	}
	places := o.Nodes
	if o.Spares {
		places *= 2
	}
	ports, err := f.ports(places)
	if err != nil {
		return nil, err
	}
	for place, p := range ports {
		slot := place % o.Nodes
		at := func(port int) string { return net.JoinHostPort(f.Host(slot), strconv.Itoa(port)) }
		f.Nodes = append(f.Nodes, &Node{Slot: slot, Place: place, fleet: f, Addr: at(p.Client), Peer: at(p.Peer), Admin: at(p.Admin), HTTP: at(p.HTTP())})
	}
	f.Members = slices.Clone(f.Nodes[:o.Nodes])
	_, err = os.Stat(filepath.Join(f.Nodes[0].DataDir(), "identity.json"))
	f.formed = o.Durable && err == nil
	return f, nil
}

// ports finds free ports, or takes those that the members in a data directory have: they are part of who they are.
func (f *Fleet) ports(n int) (p []daemon.Ports, err error) {
	if !f.Durable {
		return daemon.FreePorts(n)
	}
	file := filepath.Join(f.Dir, "ports.json")
	text, err := os.ReadFile(file)
	if err == nil {
		if err := json.Unmarshal(text, &p); err != nil || len(p) != n {
			return nil, fmt.Errorf("fleet: %s is for another number of nodes, or cannot be read", file)
		}
		return p, nil
	}
	if p, err = daemon.FreePorts(n); err != nil {
		return nil, err
	}
	text, _ = json.Marshal(p)
	return p, os.WriteFile(file, text, 0o600)
}

// Settings returns the environment that the node is started with. A node of a formed cluster never forms one again.
func (n *Node) Settings() []string {
	f := n.fleet
	form := "explicit"
	if f.CLI == "" && !f.formed {
		form = "auto"
	}
	storage := daemon.InMemory
	if f.Home != "" {
		storage = "HOME=" + f.Home
	}
	env := append([]string{storage}, f.Env...)
	env = append(env, "BIND="+n.Addr, "ADMIN_BIND="+n.Admin, "NODE_NAME="+n.name())
	if !f.Open {
		env = append(env, "CLIENT_TOKENS_FILE="+filepath.Join(f.Dir, "client.token"))
	}
	if f.HTTP {
		env = append(env, "HTTP_BIND="+n.HTTP)
	}
	if f.Durable {
		env = append(env, "DATA_DIR="+n.DataDir())
	}
	if f.Options.Nodes > 1 {
		env = append(env, "CLUSTER="+f.list(n), "ADVERTISE="+n.Advertised(), "PEER_BIND="+n.Peer,
			"PEER_TOKEN_FILE="+f.PeerTokenFile(), "FORM="+form)
	}
	if f.Options.Nodes > 1 && f.Election > 0 {
		env = append(env, "ELECTION_MS="+strconv.FormatInt(f.Election.Milliseconds(), 10))
	}
	if f.Own != nil {
		env = append(env, f.Own(n)...)
	}
	return env
}

// ClientToken is the token of one of Options.Clients.
func (f *Fleet) ClientToken(name string) string { return f.Token + "-" + name }

// PeerTokenFile is what an operator of the cluster needs in PEER_TOKEN_FILE.
func (f *Fleet) PeerTokenFile() string { return filepath.Join(f.Dir, "peer.token") }

// list is CLUSTER with a node in its slot, nil: as the members are.
func (f *Fleet) list(with *Node) string {
	var members []string
	for _, m := range f.Members {
		if with != nil && with.Slot == m.Slot {
			m = with
		}
		members = append(members, m.Advertised())
	}
	return strings.Join(members, ",")
}

// Start starts every member, and forms the cluster if it is a new one. When it returns without an error, all are ready. It
// gives up when ctx ends.
func (f *Fleet) Start(ctx context.Context) error { return f.start(ctx, 0) }

// Reform starts a new fencing domain where the memory of the old one is lost: every node is killed and started, and the
// cluster formed anew above a token.
func (f *Fleet) Reform(ctx context.Context, firstToken uint64) error {
	f.Kill()
	f.formed = false
	return f.start(ctx, firstToken)
}

func (f *Fleet) start(ctx context.Context, firstToken uint64) error {
	for _, n := range f.Members {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if f.Options.Nodes > 1 && f.CLI != "" && !f.formed {
		if err := f.init(ctx, f.Members[0], firstToken); err != nil {
			return err
		}
	}
	f.formed = true
	return f.ready(ctx)
}

// init tells a member to form the cluster, again and again while members are starting.
func (f *Fleet) init(ctx context.Context, at *Node, firstToken uint64) error {
	args := []string{"init", "--peer", at.Peer}
	if firstToken > 0 {
		args = append(args, "--first-token", strconv.FormatUint(firstToken, 10), "--grace", "0")
	}
	for {
		_, said, err := f.command(formTimeout, "", args).run(ctx)
		if err == nil {
			return nil
		}
		for _, n := range f.Members {
			if ended := n.Ended(); ended != nil {
				return ended
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("fleet: %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(said))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (f *Fleet) prefix(slot int) []string {
	if f.Prefix == nil {
		return nil
	}
	return f.Prefix(slot)
}

// Ready waits until every node that runs says that it is ready, and none has ended by itself.
func (f *Fleet) Ready(within time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	return f.ready(ctx)
}

func (f *Fleet) ready(ctx context.Context) error {
	for {
		var why error
		for _, n := range f.Nodes {
			if n.Running() {
				why = errors.Join(why, n.Ready())
			}
			if err := n.Ended(); err != nil {
				return err
			}
		}
		if why == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrNotReady, why)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Stop asks every node that runs to end, all at once, and waits for them.
func (f *Fleet) Stop() error {
	errs := make(chan error, len(f.Nodes)) // one for each
	for _, n := range f.Nodes {
		if !n.Running() {
			errs <- nil
			continue
		}
		go func() { errs <- n.Stop() }() // ends with its node, which is waited for below
	}
	var all error
	for range f.Nodes {
		all = errors.Join(all, <-errs)
	}
	return all
}

// Kill kills every node that runs and waits for its end.
func (f *Fleet) Kill() {
	for _, n := range f.Nodes {
		n.Kill()
	}
}

// Ended lists the nodes that have ended though nobody told them to.
func (f *Fleet) Ended() (failed []string) {
	for _, n := range f.Nodes {
		if err := n.Ended(); err != nil {
			failed = append(failed, err.Error())
		}
	}
	return failed
}

// Number names the present process of the node: another one after every start.
func (n *Node) Number() int32 { return int32(n.Place)*1_000_000 + n.starts.Load() }

// Advertised is the node's entry in CLUSTER, by which clients are told of it.
func (n *Node) Advertised() string {
	if n.fleet.Name == nil {
		return n.Addr
	}
	_, port, _ := net.SplitHostPort(n.Addr) // New has joined them
	return net.JoinHostPort(n.fleet.Name(n.Slot), port)
}

// name names the node in its log.
func (n *Node) name() string {
	if n.Place == n.Slot {
		return "slot-" + strconv.Itoa(n.Slot)
	}
	return "slot-" + strconv.Itoa(n.Slot) + "-spare"
}

// DataDir returns the node's data directory, which exists only with Options.Durable.
func (n *Node) DataDir() string { return filepath.Join(n.fleet.Dir, "data-"+n.name()) }

// Forget has the node start from an empty directory next time, if it has one.
func (n *Node) Forget() error { return os.RemoveAll(n.DataDir()) }

// Starts is how often the node was started.
func (n *Node) Starts() int { return int(n.starts.Load()) }

// Start starts the node's process.
func (n *Node) Start() error {
	if n.Running() {
		return ErrRunning
	}
	if n.log == nil {
		var err error
		if n.log, err = os.OpenFile(n.LogFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	n.starts.Add(1)
	fmt.Fprintf(n.log, "--- start %d of %s\n", n.starts.Load(), n.name())
	p, err := daemon.Start(daemon.Options{Bin: cmp.Or(n.Bin, n.fleet.Bin), Prefix: n.fleet.prefix(n.Slot), Env: n.Settings(), Log: n.log})
	if err != nil {
		return err
	}
	n.process = p
	n.pid.Store(int64(p.PID))
	return nil
}

// PID is the process that was last started; 0: none yet.
func (n *Node) PID() int { return int(n.pid.Load()) }

// Running says whether the process that was last started has not ended yet.
func (n *Node) Running() bool { return n.process != nil && n.process.Alive() }

// Exited is closed when the process that was last started has ended. The node must have been started.
func (n *Node) Exited() <-chan struct{} { return n.process.Exited() }

// Signal sends a signal to the process.
func (n *Node) Signal(s syscall.Signal) error {
	if !n.Running() {
		return errors.Join(os.ErrProcessDone, n.Ended())
	}
	return n.wrap(n.process.Signal(s))
}

// Kill kills the process, if it runs, and waits for its end.
func (n *Node) Kill() {
	if n.Running() {
		n.process.Kill()
	}
}

// Ended says that the process that was last started has ended though nobody told it to, and what it wrote last.
func (n *Node) Ended() error {
	if n.process == nil {
		return nil
	}
	err := n.process.EndedByItself()
	if err == nil {
		return nil
	}
	text := strings.TrimSpace(n.Log(4 << 10))
	return n.wrap(fmt.Errorf("%w: %s", err, text[strings.LastIndexByte(text, '\n')+1:]))
}

// Stop asks the process to end and waits for it. The error says that it did not end in time, or how it ended.
func (n *Node) Stop() error { return n.wrap(n.process.Stop()) }

func (n *Node) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("slot %d: %w", n.Slot, err)
}

// Ready is nil when the node says that it is ready.
func (n *Node) Ready() error {
	body, status, err := n.get("/readyz")
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("slot %d: %d %s", n.Slot, status, strings.TrimSpace(string(body)))
	}
	return nil
}

// probing opens a connection for each request, so that none outlives its process.
var probing = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}

// authorize adds the ADMIN_TOKEN of Options.Env, if any. Off loopback, even the status page needs it.
func (f *Fleet) authorize(r *http.Request) {
	if token := f.adminToken(); token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
}

func (f *Fleet) adminToken() (token string) {
	for _, setting := range f.Env {
		if value, ok := strings.CutPrefix(setting, "ADMIN_TOKEN="); ok {
			token = value
		}
	}
	return token
}

func (n *Node) get(path string) (body []byte, status int, err error) {
	return n.ask(probing, http.MethodGet, path, "")
}

// ask sends a request to the admin listener.
func (n *Node) ask(client *http.Client, method, path, content string) (body []byte, status int, err error) {
	r, err := http.NewRequest(method, "http://"+n.Admin+path, strings.NewReader(content))
	if err != nil {
		return nil, 0, err
	}
	n.fleet.authorize(r)
	resp, err := client.Do(r)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	return body, resp.StatusCode, err
}

// LogFile is where the node writes its log.
func (n *Node) LogFile() string { return filepath.Join(n.fleet.Dir, n.name()+".log") }

// Log is the end of what the node has written, for a report.
func (n *Node) Log(bytesAtMost int) string {
	text, err := os.ReadFile(n.LogFile())
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-bytesAtMost):])
}
