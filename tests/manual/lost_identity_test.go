package manual_test

import (
	"strings"
	"testing"
)

// TestRecoveryWithoutAnIdentity follows "If identity.json is lost" in RECOVERY.md, and then the
// procedure for each kind of directory.
func TestRecoveryWithoutAnIdentity(t *testing.T) {
	bin := programsForHosts(t)
	for name, follow := range map[string]func(*scenario){
		"member":          (*scenario).loseIdentityOfMember,
		"standalone node": (*scenario).loseIdentityOfNode,
		"gate":            (*scenario).loseIdentityOfGate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := scenario{t: t, dir: t.TempDir()}
			s.add("PATH=%s:$PATH; source %shosts.sh; source %srecovery.sh", bin, testdata, testdata)
			follow(&s)
			t.Log(bash(t, isolated, strings.Join(s.lines, "\n")))
		})
	}
}

// fromCopy returns commands that expect backup to be rejected, make the page's copy, and go on with
// restore. The directory must stay unchanged.
func (s *scenario) fromCopy(backup, identity, restore string) string {
	return strings.Join([]string{
		"set -e; grace=300 backup=" + backup + " identity=" + identity,
		`if ticketingd recover "$backup"; then exit 1; fi`,
		strings.ReplaceAll(s.printed("identity-copy"), "/var/tmp", s.dir),
		restore,
		"if ticketingd recover " + backup + "; then exit 1; fi",
	}, "\n")
}

func (s *scenario) loseIdentityOfMember() {
	s.followGuide(snippets(s.t, "OPERATIONS.md"))
	s.add("fill_queue; has_logged 2; note_time")
	s.add("for host in 1 2 3; do run $host %s; done", s.file(s.printed("cluster-stop")))
	s.add("on 2 truncate -s 20 /var/lib/ticketing.old/identity.json")
	s.add("for host in 1 2 3; do run $host %s; done", s.file(s.printed("cluster-start")))
	s.add("holds_queue run 2 %s", s.file(s.fromCopy("/var/lib/ticketing.old", "identity.json", s.printed("cluster-restore"))))
	s.add("check_queue")
	s.runOn(1, endGrace)
	s.add("check_tokens")
}

// loseIdentityOfNode deletes what a job that cleans up by age does on a busy node.
func (s *scenario) loseIdentityOfNode() {
	s.runOn(1, blocksOf(s.t, "OPERATIONS.md")["Three hosts, step by step"][0])
	s.add("copy_secrets")
	s.configure(3, []int{3})
	s.runOn(3, s.printed("cluster-start"))
	s.add("add_service_user 3; fill_queue; note_time")
	s.runOn(3, s.printed("node-stop"))
	s.add("on 3 rm /var/lib/ticketing.old/{lock,single.json,raft/identity.json,raft/wal/wal-meta.db}")
	s.add("holds_queue run 3 %s", s.file(s.fromCopy("/var/lib/ticketing.old", "raft/identity.json", s.printed("node-restore"))))
	s.add("check_queue")
	s.runOn(3, "echo 'grace = 0' >>/etc/ticketing/ticketing.conf; systemctl restart ticketingd")
	s.add("check_tokens")
}

func (s *scenario) loseIdentityOfGate() {
	places := strings.NewReplacer("/var/lib/ticketing-gate", "$lab/gate", "systemctl stop ticketing-gate", "stop_gate",
		"systemctl start ticketing-gate", "start_gate")
	s.add("start_gate; check_visitors 0 1 2 3 4; note_time")
	s.add("bash %s", s.file(places.Replace(s.printed("gate-stop"))))
	s.add(`rm "$lab/gate.old/server/raft/identity.json"`)
	s.add("bash %s", s.file(s.fromCopy("$lab/gate.old", "server/raft/identity.json", places.Replace(s.printed("gate-restore")))))
	s.add("bash %s", s.file(places.Replace(s.printed("gate-start"))))
	s.add("check_visitors 4 3 2 1 0; visit anna | grep paused; check_gate_token")
}
