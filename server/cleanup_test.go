package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	wal "github.com/hashicorp/raft-wal"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/testkit/cleanup"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/server/recovery"
)

// seatLease outlasts any test.
const seatLease = 30 * time.Minute

// cleanupSite is a standalone node or a cluster that has sold a seat, and its operator.
type cleanupSite struct {
	t       *testing.T
	root    string
	ports   []int    // of the three nodes' clients, and then of their HTTP APIs
	env     []string // of every node's next start
	nodes   [3]*Server
	highest uint64 // token before the cleanup

	// followed counts the remedies. One that begins with an empty directory is followed only once,
	// because its result does not depend on what was left. So is the recovery of each distinct state.
	followed map[string]int
}

func newCleanupSite(t *testing.T, env ...string) *cleanupSite {
	before := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = 32 << 10
	t.Cleanup(func() { wal.DefaultSegmentSize = before })
	s := &cleanupSite{t: t, root: t.TempDir(), ports: portPairs(t, 6), env: env, followed: map[string]int{}}
	t.Cleanup(s.stop)
	return s
}

func (s *cleanupSite) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *cleanupSite) dir(node int) string { return filepath.Join(s.root, fmt.Sprint(node)) }

func (s *cleanupSite) cluster() string {
	return "CLUSTER=" + daemon.Loopback(s.ports[0]) + "," + daemon.Loopback(s.ports[1]) + "," + daemon.Loopback(s.ports[2])
}

// clusterEnv has FORM=auto, with which members that take their directories for new start again at token 1.
func (s *cleanupSite) clusterEnv() []string {
	return []string{s.cluster(), "FORM=auto", "PEER_PORT_OFFSET=1", "ELECTION_MS=500"}
}

func (s *cleanupSite) storesHolders() bool {
	return slices.Contains(s.env, "PERSIST=all") || slices.Contains(s.env, s.cluster())
}

func (s *cleanupSite) start(node int) error { return s.launch(node, s.storesHolders()) }

func (s *cleanupSite) launch(node int, withHTTP bool) error {
	own := []string{"BIND=" + daemon.Loopback(s.ports[node]), "ADMIN_BIND=", "EVENT_LOOPS=1", "DATA_DIR=" + s.dir(node)}
	if withHTTP {
		own = append(own, "HTTP_BIND="+daemon.Loopback(s.ports[3+node]))
	}
	cfg, _, err := settings.Load(nil, append(own, s.env...))
	s.must(err)
	s.nodes[node], err = Start(cfg, slog.New(slog.DiscardHandler))
	return err
}

func (s *cleanupSite) stop() {
	for i, node := range s.nodes {
		if node != nil {
			stopAndUnlock(node)
			s.nodes[i] = nil
		}
	}
}

// take asks the first node for a key. The token is 0 if the key is held, or a grace period is running.
func (s *cleanupSite) take(key string) (token uint64) {
	s.t.Helper()
	client, err := reservation.New(daemon.Loopback(s.ports[3]), reservation.Options{RetryFor: clusterLimit})
	s.must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), clusterLimit)
	defer cancel()
	held, err := client.Create(ctx, reservation.NewID(), reservation.Request{Keys: []string{key}, Lease: seatLease})
	inGrace := errors.Is(err, reservation.ErrBusy) && strings.Contains(err.Error(), "grace period")
	if inGrace || errors.Is(err, reservation.ErrUnavailable) {
		return 0
	}
	s.must(err)
	return held.Token()
}

func (s *cleanupSite) sell(key string) {
	s.t.Helper()
	s.highest = s.take(key)
	if s.highest == 0 {
		s.t.Fatalf("%s is not granted", key)
	}
}

// compact makes every node replace its log with a snapshot. A node does that after 32 MiB, and also
// to repair a lost segment.
func (s *cleanupSite) compact() {
	running := s.running()
	for node := range running {
		await(s.t, "the node has a log", func() bool { return len(s.find(node, "wal/*.wal")) > 0 && passesReadiness(running[node]) })
		s.must(os.Remove(s.find(node, "wal/*.wal")[0]))
	}
	await(s.t, "the logs are replaced", func() bool {
		repaired := 0
		for _, server := range running {
			found, pending := server.node.DiskDamage()
			if pending { // a repair needs a commit
				s.sell(reservation.NewID())
			} else if found > 0 {
				repaired++
			}
		}
		return repaired == len(running)
	})
}

func passesReadiness(s *Server) bool {
	ready, _ := s.Ready()
	return ready
}

func (s *cleanupSite) running() []*Server {
	return slices.DeleteFunc(slices.Clone(s.nodes[:]), func(node *Server) bool { return node == nil })
}

// find lists the files of a node's log or snapshots.
func (s *cleanupSite) find(node int, pattern string) []string {
	own, err := filepath.Glob(filepath.Join(s.dir(node), pattern))
	inner, innerErr := filepath.Glob(filepath.Join(s.dir(node), "raft", pattern))
	s.must(err, innerErr)
	return append(own, inner...)
}

func (s *cleanupSite) fillSegments(count int) {
	for len(s.find(0, "wal/*.wal")) < count {
		s.sell(strings.Repeat(reservation.NewID(), 4))
	}
	s.sell(reservation.NewID())
}

// wantSafe fails if the running nodes grant the seat again, or would repeat a token.
func (s *cleanupSite) wantSafe(after string) {
	s.t.Helper()
	var next uint64
	if s.storesHolders() {
		if token := s.take("seat"); token != 0 {
			s.t.Fatalf("%s: the held seat is granted again, with token %d", after, token)
		}
		next = s.take("another-seat")
	} else if s.nodes[0].Numbers().GraceLeft == 0 {
		s.t.Fatalf("%s: no grace period protects the held seat", after)
	}
	if next == 0 { // a grace period is running
		leader := leaderOfAll(s.t, s.running())
		leader.decider.call(func() { next = uint64(leader.decider.table.NextToken()) })
	}
	if next <= s.highest {
		s.t.Fatalf("%s: token %d follows token %d", after, next, s.highest)
	}
}

// tryStart starts the first node. Building a server takes most of a refusal's time, so where a check
// predicts a refusal, only the store's part of the start runs, with the same effects on the directory.
func (s *cleanupSite) tryStart() error {
	path, self := s.dir(0), daemon.Loopback(s.ports[0])
	switch {
	case slices.Contains(s.env, s.cluster()) && store.Check(path, self) != nil:
		dir, err := store.Open(path, self, 0)
		if err != nil {
			return err
		}
		defer func() { s.must(dir.Close()) }()
		if _, err := dir.Peers(); err != nil {
			return err
		}
		_, err = dir.Recover(store.Options{})
		return err
	case slices.Contains(s.env, "PERSIST=all") && store.CheckStandalone(path) != nil:
		_, _, err := store.OpenStandalone(path, store.Options{}, nil)
		return err
	case !s.storesHolders() && store.Check(path, "") != nil:
		_, err := store.OpenTokenFile(path, 1)
		return err
	}
	return s.launch(0, false)
}

// refusal starts the first node twice, as a service manager would, and returns its error, or "" once it runs.
func (s *cleanupSite) refusal(after string) string {
	s.t.Helper()
	first := s.tryStart()
	if first == nil {
		s.stop()
		s.must(s.start(0))
		return ""
	}
	if _, isRefusal := errors.AsType[*store.DirError](first); !isRefusal {
		s.t.Fatalf("%s: no remedy: %v", after, first)
	}
	if second := s.tryStart(); second == nil {
		s.t.Fatalf("%s: the second start succeeds after: %v", after, first)
	}
	return first.Error()
}

func (s *cleanupSite) moveAway(node int) string {
	moved := filepath.Join(s.root, "old")
	s.must(os.RemoveAll(moved), os.Rename(s.dir(node), moved))
	return moved
}

// recoverable returns the line with the last index that a recovery would keep, or "" if it would fail.
func (s *cleanupSite) recoverable() string {
	var report strings.Builder
	if err := recovery.Run([]string{s.dir(0)}, &report, io.Discard); err != nil {
		return ""
	}
	return regexp.MustCompile(`index: +\d+`).FindString(report.String())
}

// recoverNode is "Recover a standalone node" in docs/RECOVERY.md, which may add --accept-loss.
func (s *cleanupSite) recoverNode() {
	grace := fmt.Sprint(seatLease.Seconds())
	s.must(recovery.Run([]string{s.moveAway(0), s.dir(0), "--first-token", "auto", "--grace", grace, "--accept-loss"}, io.Discard, io.Discard))
}

// isFirst counts a remedy, and reports whether it is new.
func (s *cleanupSite) isFirst(remedy string) bool {
	s.followed[remedy]++
	return s.followed[remedy] == 1
}

// restartStandalone does what the first node's errors say until it runs, and checks the result.
func (s *cleanupSite) restartStandalone(after string) {
	s.t.Helper()
	defer s.stop()
	const raise = "first set FIRST_TOKEN=auto, and GRACE to the longest lease. Then move the directory away, and restart"
	for range 4 {
		advice := s.refusal(after)
		switch {
		case advice == "":
			s.followed["start"]++
			s.wantSafe(after)
			return
		case strings.Contains(advice, "to stay standalone, remove CLUSTER"):
			s.env = nil
		case strings.HasSuffix(advice, "set PERSIST=all"):
			s.env = []string{"PERSIST=all"}
		case strings.Contains(advice, "stop the service and use `ticketingd recover`") && s.recoverable() != "":
			if !s.isFirst("recover to " + s.recoverable()) {
				return
			}
			s.recoverNode()
			s.env = []string{"PERSIST=all"} // as that command says
		case strings.HasSuffix(advice, raise):
			if !s.isFirst(fmt.Sprint("raise the tokens with ", s.env)) {
				return
			}
			s.env = append(s.env, "FIRST_TOKEN=auto", fmt.Sprint("GRACE=", seatLease.Seconds()))
			s.must(os.RemoveAll(s.dir(0)))
		default:
			s.t.Fatalf("%s: unexpected advice: %s", after, advice)
		}
	}
	s.t.Fatalf("%s: the remedies lead nowhere", after)
}

// image stops the nodes, and returns the directory of one, which must have these kinds of file.
func (s *cleanupSite) image(node int, kinds string) *cleanup.Image {
	s.t.Helper()
	s.stop()
	image := cleanup.Read(s.t, s.dir(node))
	for kind := range strings.FieldsSeq(kinds) {
		if !slices.Contains(image.Kinds(), kind) {
			s.t.Fatalf("no %s among %q", kind, image.Kinds())
		}
	}
	return image
}

// tryEachDeletion restarts the standalone node after each deletion, with each list of settings.
func (s *cleanupSite) tryEachDeletion(image *cleanup.Image, settings ...[]string) {
	deletions := image.Deletions()
	for _, deletion := range deletions {
		for _, env := range settings {
			image.Write(s.t, s.dir(0), deletion)
			s.env = slices.Clone(env)
			s.restartStandalone(fmt.Sprint(deletion, ", started with ", env))
		}
	}
	s.t.Logf("%d deletions of %q: %v", len(deletions), image.Kinds(), s.followed)
}

func TestCleanupOfATokenFile(t *testing.T) {
	slow.TestOrRace(t)
	s := newCleanupSite(t)
	s.must(s.start(0))
	const leaseSeconds = 250
	buyer := talkTo(t, s.nodes[0], codec.ClientV1, s.nodes[0].settings.Bind)
	buyer.send(buyer.wire.AppendAcquire(nil, 1, 1, leaseSeconds, []byte("seat")))
	s.highest = buyer.want(codec.Granted, 1)
	s.tryEachDeletion(s.image(0, "lock single.json"), nil, []string{"PERSIST=all"}, s.clusterEnv())
}

func TestCleanupOfAStandaloneLog(t *testing.T) {
	slow.Test(t)
	const everyLog = "lock single.json identity.json acked wal-meta.db current-segment "
	persistAll := []string{"PERSIST=all"}
	begin := func(t *testing.T) *cleanupSite {
		s := newCleanupSite(t, persistAll...)
		s.must(s.start(0))
		s.sell("first")
		return s
	}
	t.Run("one segment", func(t *testing.T) {
		s := begin(t)
		s.sell("seat")
		s.tryEachDeletion(s.image(0, everyLog), persistAll, nil, s.clusterEnv())
	})
	t.Run("several segments", func(t *testing.T) {
		s := begin(t)
		s.sell("seat")
		s.fillSegments(3)
		s.tryEachDeletion(s.image(0, everyLog+"first-segment middle-segments"), persistAll)
	})
	t.Run("snapshots", func(t *testing.T) {
		s := begin(t)
		s.compact()
		// A compaction by size keeps the previous snapshot, which the log no longer continues.
		older := s.find(0, "snapshots/*")[0]
		kept := cleanup.Read(t, older)
		s.stop()
		s.must(s.start(0))
		s.sell("seat")
		s.compact()
		s.fillSegments(2)
		s.stop()
		kept.Write(t, older, cleanup.Deletion{})
		image := s.image(0, everyLog+"first-segment older-snapshots meta.json state.bin")
		image.Merge("sealed-segments", "first-segment", "middle-segments")
		s.tryEachDeletion(image, persistAll)
	})
}

// restartMember does what the first member's errors say, and checks the result. The job has run on
// every host, so a member that starts must be safe beside peers that have lost the same files.
func (s *cleanupSite) restartMember(images []*cleanup.Image, deletion cleanup.Deletion) {
	s.t.Helper()
	defer s.stop()
	after := deletion.String()
	images[0].Write(s.t, s.dir(0), deletion)
	s.env = nil
	if advice := s.refusal(after); !strings.Contains(advice, "keep the directory, and set CLUSTER as on the other members") {
		s.t.Fatalf("%s: a start without CLUSTER says %q", after, advice)
	}

	s.env = s.clusterEnv()
	advice := s.refusal(after)
	switch {
	case advice == "":
		s.followed["start"]++
	case strings.Contains(advice, "if the other members have a quorum, first make sure that CLUSTER is set as on them. Then move the directory away"):
		if !s.isFirst("rejoin") {
			return
		}
		s.moveAway(0)
		s.must(s.start(0))
		deletion = cleanup.Deletion{}
	default:
		s.t.Fatalf("%s: unexpected advice: %s", after, advice)
	}
	for node := 1; node < len(images); node++ {
		images[node].Write(s.t, s.dir(node), deletion)
		s.must(s.start(node))
	}
	s.wantSafe(after)
}

func TestCleanupOfAMember(t *testing.T) {
	slow.Test(t)
	s := newCleanupSite(t)
	s.env = append(s.clusterEnv(), "GRACE=0")
	s.must(s.start(0), s.start(1), s.start(2))
	s.sell("seat")
	s.compact()
	s.sell("last")
	var images []*cleanup.Image
	for node := range s.nodes {
		images = append(images, s.image(node, "lock identity.json peers.json committed acked wal-meta.db current-segment meta.json state.bin"))
	}
	deletions := images[0].Deletions()
	for _, deletion := range deletions {
		s.restartMember(images, deletion)
	}
	t.Logf("%d deletions of %q: %v", len(deletions), images[0].Kinds(), s.followed)
}
