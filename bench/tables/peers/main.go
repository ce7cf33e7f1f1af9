// Command peers measures Ticketing beside the locks that people build on other services, each in the way that its documents advise,
// on one machine, one after the other. It decides what is compared and how; a peer is asked only for what it is good at too. Unless their
// name says otherwise, servers have their data in memory. They are ended with this command, which is a module of its own so that nobody
// else needs the peers' clients.
//
//	scripts/peers            # installs them, compares, prints
//	scripts/peers --write BENCHMARKS.md
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// placeOfPeers is the place of the main table in a document.
const placeOfPeers = "peers: written by scripts/peers"

// defaultRuns makes it unlikely that one of two equal services wins every run: 1 in 256.
const defaultRuns = 9

// peer is one lock service at work.
type peer interface {
	name() string
	version() string
	// how says in a few words what is done for a lock.
	how() string
	start(ctx context.Context, dir string) error
	stop() // also after a start that failed, and may be followed by another one
	// pairs acquires and releases own keys on conns connections with depth under way on each.
	pairs(conns, depth int, d time.Duration) (load.Result, error)
	// handOvers hands one key from one to the next of so many who wait.
	handOvers(waiters int, d time.Duration) (load.Result, error)
}

// errNot says that a peer has no such thing.
var errNot = errors.New("not offered")

// measure is one column of the comparison.
type measure struct {
	name  string
	queue bool // for one key
	run   func(p peer, d time.Duration) (load.Result, error)
}

// measures are those whose name contains a word, or the one that has exactly that name.
func measures(word string) []measure {
	word = strings.Replace(word, "hand-over", "handoff", 1) // --figures accepts both spellings
	pairs := func(name string, conns, depth int) measure {
		return measure{name, false, func(p peer, d time.Duration) (load.Result, error) { return p.pairs(conns, depth, d) }}
	}
	hot := func(name string, waiters int) measure {
		return measure{name, true, func(p peer, d time.Duration) (load.Result, error) { return p.handOvers(waiters, d) }}
	}
	all := []measure{
		pairs("pairs/s, 64 × 16", 64, 16), pairs("pairs/s, 64 × 1", 64, 1), pairs("pairs/s, 1 × 1", 1, 1), pairs("pairs/s, 1,024 × 1", 1024, 1),
		hot("handoffs/s, 64 waiters", 64), hot("handoffs/s, 1,000 waiters", 1000),
	}
	if i := slices.IndexFunc(all, func(m measure) bool { return m.name == word }); i >= 0 {
		return all[i : i+1]
	}
	return slices.DeleteFunc(all, func(m measure) bool { return !strings.Contains(m.name, word) })
}

func main() {
	programs := flag.String("programs", "", "`DIR` with the peers' programs, as scripts/peers makes it (required)")
	server := flag.String("server", "", "ticketingd, with the program ceiling beside it (required)")
	runs := flag.Int("runs", defaultRuns, "runs of each measurement")
	length := flag.Duration("measure", time.Second, "time of one measurement")
	only := flag.String("only", "", "only peers whose name contains one of these `WORDS`, with commas")
	figures := flag.String("figures", "", "only figures whose name contains this `WORD`: pairs, handoffs; or the full name of one column; with -pauses, words of the states, with commas")
	onDisks := flag.Bool("disks", false, "compare three durable nodes with etcd, Redis and PostgreSQL on simulated slow disks")
	unawaited := flag.Bool("unawaited", false, "like -disks, but with the Go client, and no caller waits for a release")
	housekeeping := flag.Bool("pauses", false, "compare the longest waits for a grant, and the peak memory, with those of Redis and etcd")
	idleWait := flag.Duration("idle-wait", 10*time.Second, "longest wait for an idle machine before each measurement; 0: do not wait")
	write := flag.String("write", "", "put the tables between their marks in `FILE`, instead of printing them; fails unless the machine becomes idle within TICKETING_IDLE_WAIT")
	picture := flag.String("picture", "", "draw the main figures to `FILE`, as SVG")
	flag.Parse()
	if *programs == "" || *server == "" {
		fmt.Fprintln(os.Stderr, "peers: want -programs and -server: see scripts/peers")
		os.Exit(2)
	}
	if *runs < 1 || *length <= 0 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "peers: --runs and --measure must be positive, and every argument needs a flag")
		os.Exit(2)
	}
	if *unawaited && (*onDisks || *picture != "") {
		exitOn(errors.New("--unawaited takes no other comparison, and draws no picture"))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *housekeeping {
		t := &pauseTable{scenarios: scenarios(fullScale), services: pausedServices(*server, *programs), idleWait: *idleWait}
		exitOn(t.choose(*only, *figures))
		exitOn(t.run(ctx, *runs, *write))
		return
	}
	began := time.Now()
	peers, columns, place := all(*server, *programs), measures(*figures), placeOfPeers
	if *onDisks {
		peers, columns, place = onSlowDisks(*server, *programs), commitBound(columns), placeOfSlowDisk
	}
	if *unawaited {
		peers, columns, place = withoutAwaiting(*server, *programs), commitBound(columns), placeOfUnawaited
	}
	t := &table{peers: chosen(peers, *only), measures: columns, idleWait: *idleWait, latency: *onDisks}
	if *write != "" || *picture != "" {
		exitOn(t.checkSelection(*only))
	}
	err := readyToWrite(ctx, *write, place)
	if err == nil {
		err = t.compare(ctx, *runs, *length)
	}
	if err == nil && *picture != "" {
		err = os.WriteFile(*picture, []byte(paper.Bars(t.bars())), 0o644)
	}
	if err == nil {
		err = t.publish(*write, place, paper.Caption(typedCommand(), began, *runs))
	}
	exitOn(err)
}

var errNoMatch = errors.New("matches nothing, so no file is written")

// checkSelection keeps a mistyped --only or --figures from replacing a table or picture.
func (t *table) checkSelection(only string) error {
	if len(t.measures) == 0 {
		return fmt.Errorf("--figures %w", errNoMatch)
	}
	for word := range strings.SplitSeq(strings.ToLower(only), ",") {
		matches := func(p peer) bool { return strings.Contains(strings.ToLower(p.name()), word) }
		if !slices.ContainsFunc(t.peers, matches) {
			return fmt.Errorf("--only %q %w", word, errNoMatch)
		}
	}
	return nil
}

// readyToWrite checks that file has the place, and waits for an idle machine. Without a file, it does nothing.
func readyToWrite(ctx context.Context, file, place string) error {
	if file == "" {
		return nil
	}
	if err := paper.CheckMarks(file, place); err != nil {
		return err
	}
	return idle.Require(ctx)
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

// typedCommand is what the user has typed: the arguments after those that scripts/peers adds.
func typedCommand() string {
	typed := os.Args[slices.Index(os.Args, "-server")+2:]
	return strings.Join(append([]string{"scripts/peers"}, typed...), " ")
}

// publish prints the results, or writes them to their place in file.
func (t *table) publish(file, place, caption string) error {
	fmt.Fprint(os.Stderr, "\n", t.details(), "\n", t.method(), "\n")
	if file == "" {
		fmt.Print(caption, t.markdown())
		return nil
	}
	return paper.Replace(file, place, caption+t.markdown())
}

// all are the peers, Ticketing first: the others are divided by it.
func all(server, programs string) []peer {
	single := &ours{bin: server, nodes: 1}
	peers := []peer{
		single, &baseline{bin: filepath.Join(filepath.Dir(server), "ceiling"), beside: single},
		&redis{programs: programs, recipe: plain}, &redis{programs: programs, recipe: fenced}, &redis{programs: programs, recipe: valkey},
		&redis{programs: programs, recipe: fair},
		&redis{programs: programs, recipe: lean}, &redis{programs: programs, recipe: list},
		&postgres{programs: programs}, &etcd{programs: programs, nodes: 1},
		&ours{bin: server, nodes: 3}, &etcd{programs: programs, nodes: 3},
		&httpLocks{ours{bin: server, nodes: 1}}, &httpLocks{ours{bin: server, nodes: 3}},
	}
	return slices.DeleteFunc(peers, func(p peer) bool { // scripts/peers has said that it did not find it
		r, is := p.(*redis)
		return is && r.recipe == valkey && !exists(r.bin())
	})
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// chosen are the peers whose name contains one of the words, each with what it is held against.
func chosen(peers []peer, only string) []peer {
	wanted := map[peer]bool{}
	for _, p := range peers {
		for word := range strings.SplitSeq(strings.ToLower(only), ",") {
			if strings.Contains(strings.ToLower(p.name()), word) {
				wanted[p], wanted[reference(peers, p)] = true, true
			}
		}
	}
	if len(wanted) == 0 {
		return peers[:1]
	}
	return slices.DeleteFunc(slices.Clone(peers), func(p peer) bool { return !wanted[p] })
}

func isDurable(p peer) bool {
	switch p := p.(type) {
	case *httpLocks:
		return p.durable
	case *ours:
		return p.durable
	case *replicatedRedis, *replicatedPostgres, fastestForm:
		return true
	}
	return false
}

// diskHome, unlike /tmp, is never a tmpfs.
const diskHome = "/var/tmp"

// dataHome returns the folder for a peer's files. It is in memory, except for the durable clusters, which show the cost of fsync.
func dataHome(p peer) string {
	if isDurable(p) {
		return diskHome
	}
	if exists("/dev/shm") {
		return "/dev/shm"
	}
	return os.TempDir()
}
