package rehearse

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// threeNodes starts a cluster, and returns its leader and a follower.
func threeNodes(t *testing.T) (target load.Target, leader, follower *fleet.Node) {
	t.Helper()
	service, err := Stage{Nodes: 3, Server: build(t, daemon.Product)}.start(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.stop)
	leader = service.fleet.Leader()
	if leader == nil {
		t.Fatal("no leader")
	}
	other := slices.IndexFunc(service.fleet.Nodes, func(n *fleet.Node) bool { return n != leader })
	return service.target, leader, service.fleet.Nodes[other]
}

// freezeWithWaiters stops the node once it has waiters.
func freezeWithWaiters(t *testing.T, n *fleet.Node) {
	for t.Context().Err() == nil {
		if m, err := n.Metrics(); err == nil && m[daemon.MetricWaiters] > 0 {
			_ = n.Signal(syscall.SIGSTOP) // a failure shows as a drill without a failover
			return
		}
		<-time.After(5 * time.Millisecond)
	}
}

func TestDrillFollowsAFrozenLeader(t *testing.T) {
	for _, given := range []string{"all members", "one follower"} {
		t.Run(given, func(t *testing.T) {
			if given == "all members" {
				slow.TestOrRace(t)
			}
			target, leader, follower := threeNodes(t)
			if given == "one follower" {
				target.Addr, target.Others = follower.Addr, nil
			}
			o := sale(t)
			o.Stage.Target, o.Buyers, o.Over, o.Die, o.Hold = target, 800, 0, 0, 5*time.Millisecond
			go freezeWithWaiters(t, leader) // ends with the test
			said, out := drillAloud(t, o)
			if out.Resumed == 0 || out.Served != o.Buyers {
				t.Errorf("no buyer moved to the next leader, or one was lost:\n%s", said)
			}
			checkCounts(t, said, out)
		})
	}
}

func TestDrillStartsBesideAFrozenMember(t *testing.T) {
	slow.Test(t) // its handshake must time out
	t.Parallel()
	target, _, follower := threeNodes(t)
	if err := follower.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	// Until all its threads have stopped, it can still complete a handshake.
	if _, err := syscall.Wait4(follower.PID(), nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	o := sale(t)
	o.Stage.Target, o.Buyers, o.Die = target, 100, 0
	said, out := drillAloud(t, o)
	if !out.Resumable || out.Seconds >= 10 {
		t.Errorf("the extensions were missed, or the clock includes the handshake:\n%s", said)
	}
}

func TestDrillStartsBesideADeadMember(t *testing.T) {
	target, leader, follower := threeNodes(t)
	follower.Kill()
	o := sale(t)
	o.Stage.Target, o.Buyers, o.Over, o.Die, o.Hold = target, 800, 0, 0, 5*time.Millisecond
	o.Lease = realtime.Hang
	o.Admin = follower.Admin
	if _, err := Drill(t.Context(), o); !errors.Is(err, ErrOptions) {
		t.Errorf("without any metrics: %v", err)
	}
	o.Admin += "," + leader.Admin
	said, out := drillAloud(t, o)
	if out.PeakWaiters == nil || !strings.Contains(said, "Warning: cannot read the metrics at "+follower.Admin) {
		t.Error(said)
	}
}

func TestFullServerNamesItsLimit(t *testing.T) {
	p, err := daemon.StartProduct(daemon.Options{Bin: build(t, daemon.Product), Env: []string{"MAX_CONNECTIONS=10"}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	o := sale(t)
	o.Stage.Target = load.Target{Addr: p.Addr}
	if _, err := Drill(t.Context(), o); err == nil || !strings.Contains(err.Error(), "MAX_CONNECTIONS and each side's ulimit -n") {
		t.Error(err)
	}
}

// A full server closes a new connection, sometimes before the TLS handshake and sometimes after it.
func TestOnlyAClosedTLSHandshakeNamesTheLimit(t *testing.T) {
	full := httptest.NewUnstartedServer(nil)
	full.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.Close() }
	full.Start()
	defer full.Close()
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()

	for server, wantsHint := range map[*httptest.Server]bool{full: true, untrusted: false} {
		o := sale(t)
		o.Stage.Target = load.Target{Addr: server.Listener.Addr().String(), TLS: &tls.Config{}}
		_, err := Drill(t.Context(), o)
		if err == nil || strings.Contains(err.Error(), "MAX_CONNECTIONS and each side's ulimit -n") != wantsHint {
			t.Errorf("want a hint: %v, got %v", wantsHint, err)
		}
	}
}

func TestStalledSaleDoesNotBlameAServerThatGrants(t *testing.T) {
	t.Parallel()
	p, err := daemon.StartProduct(daemon.Options{Bin: build(t, daemon.Product)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	stranger, err := frames.Open(p.Addr, "", nil, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stranger.Close() }()
	if _, err := stranger.AcquireKey([]byte("sale-00000001/section-1"), 250, time.Minute); err != nil {
		t.Fatal(err)
	}
	o := sale(t)
	o.Stage.Target, o.Seed, o.Sections, o.Buyers, o.Lease, o.patience = load.Target{Addr: p.Addr}, 1, 1, 10, time.Second, 0
	out, err := Drill(t.Context(), o)
	if !errors.Is(err, errStalled) || out.Passed || !strings.Contains(out.Verdict, p.Addr+" grants another key; the server may have lost the 10 buyers") {
		t.Errorf("%+v, %v", out, err)
	}
}

func TestBurstCatchesInjectedBugs(t *testing.T) {
	slow.Test(t) // builds another server
	server, err := daemon.Build(t.Context(), daemon.Product, t.TempDir(), "planted")
	if err != nil {
		t.Fatal(err)
	}
	for bug, rule := range map[string]history.Rule{
		"double-grant": history.DoubleHolder,
		"token-reused": history.TokenReused,
		"queue-jumped": history.OutOfOrder,
	} {
		t.Run(bug, func(t *testing.T) {
			p, err := daemon.StartProduct(daemon.Options{Bin: server, Env: []string{"TICKETING_PLANTED=" + bug}})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Kill()
			o := sale(t)
			o.Stage.Target, o.Arrive, o.Die, o.patience = load.Target{Addr: p.Addr}, Burst, 0, 0
			// The double grant strikes only now and then, and only while nobody waits. In a burst, each key has one such moment.
			o.Sections, o.Hold = 500, 20*time.Millisecond
			out, err := Drill(t.Context(), o)
			caught := func(broken string) bool { return strings.HasPrefix(broken, string(rule)) }
			if !errors.Is(err, ErrFailed) || !slices.ContainsFunc(out.Broken, caught) {
				t.Errorf("want %q, got %v", rule, err)
			}
		})
	}
}
