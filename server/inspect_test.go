package server

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const adminToken = "an-operators-token"

// adminOf asks a node's admin pages.
func adminOf(t *testing.T, s *Server, method, path string, v any, body ...string) (status int) {
	t.Helper()
	client := http.Client{Timeout: realtime.Hang}
	defer client.CloseIdleConnections()
	req, err := http.NewRequest(method, "http://"+s.admin.Addr()+path, strings.NewReader(strings.Join(body, "")))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if v != nil && resp.StatusCode == http.StatusOK {
		if err := json.Unmarshal(got, v); err != nil {
			t.Fatalf("%s: %v in %s", path, err, got)
		}
	}
	return resp.StatusCode
}

// knownLeader is the leader, once every member knows it.
func knownLeader(t *testing.T, nodes []*Server) *Server {
	t.Helper()
	leader := leaderOfAll(t, nodes)
	awaitLeaderKnown(t, nodes)
	return leader
}

// Every member tells of the keys that the leader knows, also when the leader has no admin listener of its own.
func TestEveryMemberTellsOfKeys(t *testing.T) {
	t.Parallel()
	nodes, _ := startTrio(t, "FORM=auto", "ADMIN_BIND=127.0.0.1:0")
	leader := knownLeader(t, nodes)
	holder, waiter := talkTo(t, leader, codec.ClientV1, leader.settings.Bind), talkTo(t, leader, codec.ClientV1, leader.settings.Bind)
	holder.acquire(1, "sale/seat-1")
	holder.want(codec.Granted, 1)
	waiter.send(waiter.wire.AppendAcquire(nil, 2, 600, 60, []byte("sale/seat-1")))
	await(t, "the waiter", func() bool { return leader.Numbers().Table.Waiters == 1 })
	for _, s := range nodes {
		var keys answer.Keys
		if status := adminOf(t, s, "GET", "/keys?prefix=sale/", &keys); status != 200 || len(keys.Keys) != 1 {
			t.Fatalf("/keys: %d, %+v", status, keys)
		}
		var k answer.KeyWithQueue
		await(t, "addresses, which a page omits if an event loop takes over 1 s to tell", func() bool {
			if status := adminOf(t, s, "GET", "/keys/sale%2Fseat-1", &k); status != 200 {
				t.Fatalf("/keys/KEY: %d", status)
			}
			return k.Address != ""
		})
		if k.Holder != "-" || k.Address != holder.conn.LocalAddr().String() || k.Waiters != 1 || len(k.Queue) != 1 || k.Queue[0].Address != waiter.conn.LocalAddr().String() {
			t.Errorf("%+v, want the holder at %v and the waiter at %v", k, holder.conn.LocalAddr(), waiter.conn.LocalAddr())
		}
		var free answer.KeyWithQueue
		if status := adminOf(t, s, "GET", "/keys/none", &free); status != http.StatusOK || free.Token != 0 || free.Waiters != 0 {
			t.Errorf("a key that nobody holds: %d, %+v; want 200 and no token", status, free)
		}
	}
}

// A stuck key is freed at any member: the next waiter has it before the answer comes. Whoever held it is told N, and so is
// another client that guesses the token.
func TestReleaseByForceAtEveryMember(t *testing.T) {
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte("first-web-token-1 web\nsecond-web-token1 web\ntoken-of-boxes-1 box\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes, _ := startTrio(t, "FORM=auto", "ADMIN_BIND=127.0.0.1:0", "ADMIN_TOKEN="+adminToken, "CLIENT_TOKENS_FILE="+tokens)
	leader := knownLeader(t, nodes)
	as := func(token string) *talker { return talkAs(t, leader, codec.ClientV1, leader.settings.Bind, token) }
	holder, other, box := as("first-web-token-1"), as("second-web-token1"), as("token-of-boxes-1")
	holder.acquire(1, "sale/seat-1")
	token := holder.want(codec.Granted, 1)
	box.send(box.wire.AppendRelease(nil, 2, token, []byte("sale/seat-1")))
	box.want(codec.NotHeld, 0)
	for i, s := range nodes {
		other.send(other.wire.AppendAcquire(nil, 3, 600, 60, []byte("sale/seat-1")))
		await(t, "the waiter", func() bool { return leader.Numbers().Table.Waiters == 1 })
		if status := adminOf(t, s, "POST", "/keys/sale%2Fseat-1/release", nil, fmt.Sprintf(`{"token":%d,"why":"the client hangs"}`, token+1)); status != http.StatusConflict {
			t.Errorf("member %d: a token that nobody has: %d, want 409", i, status)
		}
		if status := adminOf(t, s, "POST", "/keys/sale%2Fseat-1/release", nil, fmt.Sprintf(`{"token":%d,"why":"the client hangs"}`, token)); status != http.StatusOK {
			t.Fatalf("member %d: %d", i, status)
		}
		var k answer.KeyWithQueue
		if adminOf(t, s, "GET", "/keys/sale%2Fseat-1", &k); k.Token != token+1 || k.Holder != "web" || k.Waiters != 0 {
			t.Errorf("member %d: after the release %+v, want token %d of web", i, k, token+1)
		}
		holder.send(holder.wire.AppendRelease(nil, 4, token, []byte("sale/seat-1")))
		holder.want(codec.NotHeld, 0)
		token = other.want(codec.Granted, 3)
		holder, other = other, holder
	}
	// Two tokens of one name are one client.
	other.send(other.wire.AppendRelease(nil, 5, token, []byte("sale/seat-1")))
	other.want(codec.Released, 0)
}

// A page at any member sees what happens at the leader, and goes on when another one leads.
func TestWatchAtEveryMember(t *testing.T) {
	t.Parallel()
	nodes, stop := startTrio(t, "FORM=auto", "ADMIN_BIND=127.0.0.1:0")
	leader := leaderOfAll(t, nodes)
	var rest []*Server
	for _, s := range nodes {
		if s != leader {
			rest = append(rest, s)
		}
	}
	// sees reads events at a member until one says so of a key, connecting again as a browser does.
	sees := func(s *Server, want string) {
		t.Helper()
		client := http.Client{Timeout: clusterLimit}
		defer client.CloseIdleConnections()
		await(t, want+" at a member", func() bool {
			resp, err := client.Get("http://" + s.admin.Addr() + "/watch?prefix=sale/")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
				if strings.Contains(lines.Text(), want) {
					return true
				}
			}
			return false
		})
	}
	c := talkTo(t, leader, codec.ClientV1, leader.settings.Bind)
	c.acquire(1, "sale/1")
	c.want(codec.Granted, 1)
	for _, s := range nodes {
		sees(s, `{"key":"sale/1","state":"held"}`)
	}
	stop(leader)
	next := leaderOfAll(t, rest)
	c = talkTo(t, next, codec.ClientV1, next.settings.Bind)
	c.acquire(2, "sale/2")
	c.want(codec.Granted, 2)
	for _, s := range rest {
		sees(s, `{"key":"sale/2","state":"held"}`)
	}
}

// auditOf is all that a node has written to its audit.
func auditOf(t *testing.T, s *Server) string {
	t.Helper()
	var b strings.Builder
	for _, path := range audit.Files(s.settings.AuditDir) {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b.Write(content)
	}
	return b.String()
}

// All members write the same audit, line by line, whoever leads, and it tells of all that clients were told.
func TestMembersWriteTheSameAudit(t *testing.T) {
	t.Parallel()
	all := trioSettings(t, "FORM=auto", "ADMIN_BIND=127.0.0.1:0")
	var nodes []*Server
	stopped := map[*Server]bool{}
	for i := range all {
		all[i].AuditDir = filepath.Join(t.TempDir(), "audit")
		s, err := Start(all[i], slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if !stopped[s] {
				s.Stop()
			}
		})
		nodes = append(nodes, s)
	}
	told := map[uint64]bool{}
	take := func(s *Server, rounds int) {
		c := talkTo(t, s, codec.ClientV1, s.settings.Bind)
		for i := range rounds {
			key := []byte(fmt.Sprint("sale/", i%7))
			c.send(c.wire.AppendAcquire(nil, uint64(i+1), 10, 60, key))
			token := c.want(codec.Granted, uint64(i+1))
			told[token] = true
			c.send(c.wire.AppendRelease(nil, 0, token, key))
			c.want(codec.Released, 0)
		}
	}
	leader := leaderOfAll(t, nodes)
	take(leader, 100)
	leader.Stop()
	stopped[leader] = true
	var rest []*Server
	for _, s := range nodes {
		if s != leader {
			rest = append(rest, s)
		}
	}
	take(leaderOfAll(t, rest), 100)
	text := func(s *Server) string { return auditOf(t, s) }
	await(t, "both that are left to have written the last end", func() bool {
		a, b := text(rest[0]), text(rest[1])
		return strings.Count(a, "\n") == 401 && a == b
	})
	if dead := text(leader); !strings.HasPrefix(text(rest[0]), dead) || strings.Count(dead, "\n") < 200 {
		t.Errorf("the leader that has stopped says something else: %s", dead)
	}
	var paths []string
	for _, s := range nodes {
		paths = append(paths, audit.Files(s.settings.AuditDir)...)
	}
	report, err := audit.Read(paths, audit.Filter{}, func(e *audit.Event) error {
		if e.Event == audit.Grant && !told[e.Token] {
			t.Errorf("nobody was told of token %d", e.Token)
		}
		return nil
	})
	if err != nil || len(report.Faults) > 0 || len(report.Unproven) > 0 || report.Grants != len(told) || report.Ends != len(told) {
		t.Errorf("%+v, %v; want %d grants and ends", report, err, len(told))
	}
	if status := adminOf(t, rest[0], "GET", "/audit?prefix=sale/1&since=0", nil); status != http.StatusOK {
		t.Errorf("/audit: %d", status)
	}
}

// In a container each start may have another host name: what a killed node has not written is missing all the same.
func TestTheAuditGoesOnUnderAnotherName(t *testing.T) {
	data, dir := t.TempDir(), t.TempDir()
	start := func(name string) {
		t.Helper()
		cfg, _, err := settings.Load(nil, []string{"BIND=127.0.0.1:0", "ADMIN_BIND=", "DATA_DIR=" + data, "AUDIT_DIR=" + dir, "NODE_NAME=" + name, "FIRST_TOKEN=1"})
		if err != nil {
			t.Fatal(err)
		}
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		stopAndUnlock(s)
		await(t, "the stop event", func() bool { // Stop does not wait for a slow disk
			lines := strings.Split(auditOf(t, s), "\n")
			return len(lines) > 1 && strings.Contains(lines[len(lines)-2], `"event":"stop"`)
		})
	}
	start("one")
	file := audit.Files(dir)[0]
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	killed, stopped := strings.CutSuffix(string(text), "{\"event\":\"stop\",\"next\":1}\n")
	if err := os.WriteFile(file, []byte(killed), 0o600); err != nil || !stopped {
		t.Fatalf("%v, or no stop in %q", err, text)
	}
	start("two")
	start("three")
	report, err := audit.Read(audit.Files(dir), audit.Filter{}, func(*audit.Event) error { return nil })
	if err != nil || report.Files != 1 || len(report.Unproven) != 1 || len(report.Faults) > 0 {
		t.Errorf("%+v, %v; want one file that lacks what the killed node did", report, err)
	}
}

// The dashboard of a member shows the rows that the leader has measured.
func TestLiveAtEveryMember(t *testing.T) {
	t.Parallel()
	nodes, _ := startTrio(t, "FORM=auto", "ADMIN_BIND=127.0.0.1:0")
	leader := leaderOfAll(t, nodes)
	awaitLeaderKnown(t, nodes)
	c := talkTo(t, leader, codec.ClientV1, leader.settings.Bind)
	c.acquire(1, "sale/1")
	c.want(codec.Granted, 1)
	for i, s := range nodes {
		client := http.Client{Timeout: clusterLimit}
		resp, err := client.Get("http://" + s.admin.Addr() + "/live")
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for lines := bufio.NewScanner(resp.Body); !found && lines.Scan(); {
			found = strings.Contains(lines.Text(), `"held":1`)
		}
		resp.Body.Close()
		client.CloseIdleConnections()
		if !found {
			t.Errorf("member %d shows no row with the key that is held", i)
		}
	}
}
