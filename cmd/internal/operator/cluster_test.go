package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// startCluster starts three members whose admin pages are where CLUSTER says. It returns that list.
func startCluster(t *testing.T) (members string, f *fleet.Fleet) {
	t.Helper()
	dir := t.TempDir()
	f, err := fleet.New(fleet.Options{Bin: ticketingd, Nodes: 3, Dir: dir, HTTP: true, Election: 2 * time.Second, Env: []string{"FIRST_TOKEN=1", "GRACE=0", "ADMIN_TOKEN=the-admin-token-of-it"}})
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, n := range f.Members {
		if n.Admin, err = adminOf(n.Addr); err != nil {
			t.Fatal(err)
		}
		list = append(list, n.Addr)
	}
	t.Cleanup(f.Kill)
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return strings.Join(list, ","), f
}

// Whichever member is asked, an operator sees what goes on at the leader; where nobody is, the members in CLUSTER are asked.
func TestAnOperatorOfACluster(t *testing.T) {
	t.Parallel()
	members, f := startCluster(t)
	leader := f.Leader()
	for leader == nil { // it may be late to say so
		leader = f.Leader()
	}
	c, err := frames.Open(leader.Addr, "", []byte(f.Token), realtime.Hang)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for id := range uint64(2) {
		if _, err := c.Write(frames.AppendAcquire(nil, 200, 200, id+1, []byte("seat-4711"))); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := c.Next(realtime.Hang); err != nil || got.Token != 1 {
		t.Fatalf("%+v, %v; want token 1", got, err)
	}
	for _, n := range f.Members {
		env := console{"ADMIN_BIND": n.Admin, "TICKETING_ADMIN_TOKEN": adminToken}
		for end := time.Now().Add(realtime.Hang); !strings.Contains(env.must(t, "", "top", exitGood), "waiting: 1, keys held: 1"); <-time.After(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("top at slot %d does not show who waits", n.Slot)
			}
		}
	}
	env := console{"ADMIN_BIND": "127.0.0.1:1", "TICKETING_ADMIN_TOKEN": "the-admin-token-of-it"}
	env.must(t, "", "keys", exitBad, "cannot connect to 127.0.0.1:1 (", "refused); start the node or pass --admin HOST:PORT", "pass its --data-dir")
	env["CLUSTER"] = "127.0.0.1:2, " + members
	env.must(t, "", "keys", exitGood, "seat-4711")
	env.must(t, "", "keys --admin 127.0.0.1:1", exitBad, "cannot connect to 127.0.0.1:1 (")
	env.must(t, "", force4711+" --yes --token 1", exitGood, "released")
}
