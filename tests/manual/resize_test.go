package manual_test

import (
	"slices"
	"strings"
	"testing"
)

const resizeHeading = "Change the number of nodes"

// The hosts of each size. Host 3 is in all of them, so it stands for the page's 10.0.0.1.
var (
	oneNode    = []int{3}
	threeNodes = []int{1, 2, 3}
	fiveNodes  = []int{1, 2, 3, 4, 5}
)

// TestChangingTheNumberOfNodes follows that section of OPERATIONS.md from each size to each other.
func TestChangingTheNumberOfNodes(t *testing.T) {
	bin := programsForHosts(t)
	for name, follow := range map[string]func(*scenario){
		"with a queue":     (*scenario).resizeWithQueue,
		"with only tokens": (*scenario).growWithoutQueue,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := scenario{t: t, dir: t.TempDir()}
			s.add("PATH=%s:$PATH; for file in hosts recovery changes resize; do source %s$file.sh; done", bin, testdata)
			s.runOn(1, blocksOf(t, "OPERATIONS.md")["Three hosts, step by step"][0])
			s.add("share_secrets")
			s.configure(3, oneNode)
			follow(&s)
			t.Log(bash(t, isolated, strings.Join(s.lines, "\n")))
		})
	}
}

func (s *scenario) resizeStep(name string) string {
	return strings.ReplaceAll(namedBlock(s.t, "OPERATIONS.md", name), "10.0.0.1", "10.0.0.3")
}

func (s *scenario) startNodes(hosts []int) {
	for _, host := range hosts {
		s.runOn(host, s.inline("OPERATIONS.md", resizeHeading, "systemctl start"))
	}
}

// resizeWithQueue checks after each change that the buyers have their places, that the grace period
// protects the cart that was lost, and that the tokens have risen.
func (s *scenario) resizeWithQueue() {
	s.startNodes(oneNode)
	s.add("fill_queue")
	from := oneNode
	for _, to := range [][]int{threeNodes, fiveNodes, threeNodes, oneNode, fiveNodes, oneNode} {
		s.add("echo '## from %d to %d nodes'", len(from), len(to))
		s.add(`await is held cart "$seat"; token_rises lock_once`)
		s.stopForResize(from, to)
		s.add("choose_source %s %s", s.file(s.resizeStep("resize-inspect")), words(from))
		if len(to) == 1 {
			s.restoreOneNode()
		} else {
			s.restoreCluster(to)
		}
		s.add("await_nodes readyz %s", words(to))
		s.add("token_rises run 3 %s; check_places", s.file(s.resizeStep("resize-check")))
		from = to
	}
}

// stopForResize follows steps 2 and 3. In a cluster, a buyer arrives after the first member has stopped.
func (s *scenario) stopForResize(from, to []int) {
	for _, host := range to {
		s.configure(host, to)
	}
	for _, host := range fiveNodes {
		s.runOn(host, s.resizeStep("resize-stop"))
		if slices.Contains(from, host) && !slices.Contains(to, host) {
			s.runOn(host, s.inline("OPERATIONS.md", resizeHeading, "systemctl disable"))
		}
		if host == 1 && len(from) > 1 {
			s.add("add_buyer")
		}
	}
}

func (s *scenario) restoreCluster(members []int) {
	s.startNodes(members)
	s.add(`run "$source_host" %s`, s.file("grace=300\n"+s.resizeStep("resize-cluster")))
	s.add("check_queue; await has_members %d", len(members))
	s.add("await run 3 %s", s.file(endGrace))
}

func (s *scenario) restoreOneNode() {
	s.add("fetch_source")
	s.runOn(3, "backup=/var/backups/source grace=300\n"+s.resizeStep("resize-node"))
	s.add("check_queue")
	s.runOn(3, "echo 'grace = 0' >>/etc/ticketing/ticketing.conf; systemctl restart ticketingd")
}

// growWithoutQueue starts with a node that stores only its tokens, as the package's does.
func (s *scenario) growWithoutQueue() {
	s.add("on 3 sed -i -e /^persist/d -e /^http_bind/d /etc/ticketing/ticketing.conf")
	s.startNodes(oneNode)
	s.add("await_nodes readyz 3; token_rises lock_once; token_rises lock_once")
	s.stopForResize(oneNode, threeNodes)
	s.startNodes(threeNodes)
	s.add("await_nodes healthz 1 2 3") // as systemd would have waited
	s.runOn(3, "grace=0\n"+s.printed("cluster-init"))
	s.add("await_cluster; await operate semaphore set door --capacity 0")
	s.add("token_rises run 3 %s", s.file(s.resizeStep("resize-check")))
}
