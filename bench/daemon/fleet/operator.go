package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"
)

const showTimeout = 15 * time.Second

// Command is the command line at work. It may be run by any goroutine.
type Command struct {
	Words   string // as the operator typed them
	line    []string
	env     []string
	timeout time.Duration
}

// Said is how a command ended.
type Said struct {
	Command *Command
	Errors  string // standard error
	Err     error  // nil: exit code 0
	Took    time.Duration
}

// peerEnv is the environment of a command that connects to a peer port.
func (f *Fleet) peerEnv() []string {
	env := []string{"PATH=" + os.Getenv("PATH"), "PEER_TOKEN_FILE=" + f.PeerTokenFile()}
	for _, setting := range f.Env {
		if strings.HasPrefix(setting, "PEER_TLS_") {
			env = append(env, setting)
		}
	}
	return env
}

func (f *Fleet) command(timeout time.Duration, cluster string, args []string) *Command {
	env := f.peerEnv()
	if cluster != "" {
		env = append(env, "CLUSTER="+cluster)
	}
	return &Command{strings.Join(args, " "), append(f.prefix(0), append([]string{f.CLI}, args...)...), env, timeout}
}

// run runs the command and ends it when its time is over.
func (c *Command) run(ctx context.Context) (out []byte, errs string, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.line[0], c.line[1:]...)
	var o, e bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = c.env, &o, &e
	err = cmd.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("not ended after %v: %w", c.timeout, err)
	}
	return o.Bytes(), e.String(), err
}

// Run runs the command to its end.
func (c *Command) Run() Said {
	began := time.Now()
	_, errs, err := c.run(context.Background())
	return Said{c, errs, err, time.Since(began)}
}

// At is a command that names the peer to speak to.
func (f *Fleet) At(n *Node, timeout time.Duration, args ...string) *Command {
	return f.command(timeout, "", append(args, "--peer", n.Peer))
}

// ByList is a command that finds its peer in CLUSTER: as the members are, or with a node in its slot (nil: none).
func (f *Fleet) ByList(with *Node, timeout time.Duration, args ...string) *Command {
	return f.command(timeout, f.list(with), args)
}

// Table is the table of members as the command line shows it.
type Table struct {
	Role    string `json:"role"`
	Commit  uint64 `json:"commit_index"`
	Members []Seat `json:"members"`
}

// Seat is one seat of a Table.
type Seat struct {
	Slot    int    `json:"slot"`
	Client  string `json:"client"`
	State   string `json:"state"`
	Leader  bool   `json:"leader"`
	Live    bool   `json:"live"`
	Applied uint64 `json:"applied_index"`
	Lag     uint64 `json:"lag_entries"`
}

// Table asks the members for their table.
func (f *Fleet) Table() (t Table, err error) {
	out, errs, err := f.ByList(nil, showTimeout, "members", "--json").run(context.Background())
	if err != nil {
		return t, fmt.Errorf("members: %w: %s", err, strings.TrimSpace(errs))
	}
	return t, json.Unmarshal(out, &t)
}

// errNoPage says that a node has no page to show.
var errNoPage = errors.New("fleet: no status page")

// Leader is the running node that says it leads, in the latest term of those that do; nil: none.
func (f *Fleet) Leader() (leader *Node) {
	var term uint64
	for _, n := range f.Nodes {
		if !n.Running() {
			continue
		}
		if s, err := n.status(); err == nil && s.Role == "leader" && s.Term >= term {
			leader, term = n, s.Term
		}
	}
	return leader
}

// clusterStatus is what a node's status page says about its cluster.
type clusterStatus struct {
	Role          string `json:"role"`
	Term          uint64 `json:"term"`
	SnapshotIndex uint64 `json:"snapshot_index"`
	Members       []struct {
		Incarnation string `json:"incarnation"`
		State       string `json:"state"`
	} `json:"members"`
}

func (n *Node) status() (clusterStatus, error) {
	body, status, err := n.get("/status")
	if err != nil {
		return clusterStatus{}, err
	}
	if status != http.StatusOK {
		return clusterStatus{}, errNoPage
	}
	var page struct{ Cluster clusterStatus }
	err = json.Unmarshal(body, &page)
	return page.Cluster, err
}

// Removed says whether the node knows that it is no member any more.
func (n *Node) Removed() bool {
	s, err := n.status()
	return err == nil && s.Role == "removed"
}

// Seats is the table of members as the node has it; it differs whenever a change was begun. Empty: not to be had.
func (n *Node) Seats() string {
	s, err := n.status()
	if err != nil {
		return ""
	}
	return fmt.Sprint(s.Members)
}
