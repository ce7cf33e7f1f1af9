package operator

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
)

// node is an admin listener with this status page; it returns its address, and the client address that belongs to it.
func node(t *testing.T, page string) (admin, member string) {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/status" {
			fmt.Fprint(w, page)
		}
	}))
	t.Cleanup(s.Close)
	at := s.Listener.Addr().(*net.TCPAddr)
	return at.String(), net.JoinHostPort("127.0.0.1", strconv.Itoa(at.Port-adminPortOffset))
}

func TestStatus(t *testing.T) {
	print := strings.Repeat("ab", 32)
	leader, first := node(t, `{"mode":"cluster","version":"1","identity_fingerprint":"`+print+`","ready":true,"keys":9,"keys_held":7,"waiters":41,
		"cluster":{"cluster":"c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1","slot":1,"role":"leader","term":7,"leader":"10.0.0.2:5225"}}`)
	waiting, second := node(t, `{"mode":"cluster","version":"1","ready":false,"reason":"grace","cluster":{"role":"follower"}}`)

	env := console{"TICKETING_ADMIN_BIND": leader, "ADMIN_BIND": "127.0.0.1:1", "CLUSTER": first}
	env.must(t, "", "status", exitGood, "identity_fingerprint "+print+"\n", "slot 1, leader, term 7, leader 10.0.0.2:5225",
		"7 keys held, 9 in use, 41 waiters\nready\n")
	env.must(t, "", "status --admin "+waiting, exitBad, "leader unknown", "0 in use; only the leader counts waiters", "not ready: grace")
	env.must(t, "", "status --live --admin "+waiting, exitGood, "leader unknown")
	env.must(t, "", "status --live --admin 127.0.0.1:1", exitBad)
	env.must(t, "", "status --json --admin "+waiting, exitBad, `"reason": "grace"`, "not ready: grace")

	env = console{"CLUSTER": first + ", " + second + ",127.0.0.1:1"}
	env.must(t, "", "status", exitBad, "leader    7          41       ready", "not ready: grace", "no response: ", "3 members: 1 not ready, 1 not responding")
	env.must(t, "", "status", exitBad, "follower  0          -        not ready", "-          -        no response")
	env.must(t, "", "status --json", exitBad, `"member": "`+second+`"`, `"error": `)
	console{"CLUSTER": first}.must(t, "", "status", exitGood, "ready")
	console{"CLUSTER": "127.0.0.1:x"}.must(t, "", "status", exitUsage, "CLUSTER")
}

// The admin pages of members are on loopback unless ADMIN_BIND says otherwise: a healthy cluster is not called broken for that.
func TestStatusWhereOnlyThisMachineCanBeAsked(t *testing.T) {
	elsewhere := func(member string) string { return strings.Replace(member, "127.0.0.1", "127.0.0.9", 1) }
	_, member := node(t, `{"mode":"cluster","ready":true,"keys_held":7,"cluster":{"cluster":"c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1","role":"follower","leader":"10.0.0.2:5225",
		"members":[{"client":"10.0.0.2:5225"},{"client":"127.0.0.9:1"}]}}`)
	env := console{"CLUSTER": "127.0.0.9:1," + elsewhere(member)}
	env.must(t, "", "status", exitGood, "follower, term 0, leader 10.0.0.2:5225", "7 keys held", "ready\n", "reachable ADMIN_BIND")
	if out := env.must(t, "", "status --json", exitGood, `"role": "follower"`); !strings.HasPrefix(out, "[") {
		t.Errorf("it prints %s, want a list as of all members", out)
	}
	_, member = node(t, `{"mode":"cluster","ready":false,"reason":"no leader","cluster":{"role":"follower"}}`)
	console{"CLUSTER": elsewhere(member)}.must(t, "", "status", exitBad, "not ready: no leader", "reachable ADMIN_BIND")
	_, member = node(t, `{"mode":"cluster","ready":true,"cluster":{"role":"leader","members":[{"client":"10.0.0.7:5225"}]}}`)
	console{"CLUSTER": elsewhere(member)}.must(t, "", "status", exitBad, "1 members: 0 not ready, 1 not responding") // it belongs to another
	_, member = node(t, `{"mode":"single","ready":true}`)
	console{"CLUSTER": elsewhere(member)}.must(t, "", "status", exitBad, "1 members: 0 not ready, 1 not responding")
}
