package manual_test

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// TestRecoveryProcedures runs the code blocks of RECOVERY.md, each in a new shell, on the hosts of
// testdata/hosts.sh. deploy/e2e runs those for Compose, and checks that no block is left out.
func TestRecoveryProcedures(t *testing.T) {
	bin := programsForHosts(t)
	for name, follow := range map[string]func(*scenario){
		"hosts":           (*scenario).recoverHosts,
		"second attempt":  (*scenario).startOver,
		"standalone node": (*scenario).recoverStandalone,
		"gate":            (*scenario).recoverGate,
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

// blocks holds the code blocks of a page by heading.
type blocks map[string][]string

func blocksOf(t *testing.T, path string) blocks {
	t.Helper()
	found := blocks{}
	for _, snippet := range snippets(t, path) {
		if !snippet.Inline {
			found[snippet.Heading] = append(found[snippet.Heading], snippet.Code)
		}
	}
	return found
}

// namedBlock returns the fenced block of a page that has this name.
func namedBlock(t *testing.T, path, name string) string {
	t.Helper()
	page, err := markdown.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	code, err := page.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

func (s *scenario) printed(name string) string { return namedBlock(s.t, "RECOVERY.md", name) }

// backUpOnHost backs up a node's directory as the page does a gate's.
func (s *scenario) backUpOnHost() string {
	return strings.NewReplacer("ticketing-gate", "ticketing", "/gate-", "/ticketing-").Replace(s.printed("gate-backup"))
}

func (s *scenario) runOn(host int, code string) { s.add("run %d %s", host, s.file(code)) }

const endGrace = "PEER_TOKEN_FILE=/etc/ticketing/peer-token ticketing grace 0 --peer 10.0.0.2:6225"

// recoverHosts repeatedly loses the disks of hosts 1 and 3. It recovers from the surviving directory, from the newest
// backup of each kind, and from nothing.
func (s *scenario) recoverHosts() {
	stop, start, send := s.printed("cluster-stop"), s.printed("cluster-start"), s.printed("cluster-restore")
	resume, backUp := s.printed("cluster-resume"), s.printed("node-backup")
	loseCluster := func() {
		for host := 1; host <= 3; host++ {
			s.runOn(host, stop)
		}
		s.add("on 1 rm -r /var/lib/ticketing.old; on 3 rm -r /var/lib/ticketing.old; note_time")
		s.add("for host in 1 2 3; do run $host %s; done", s.file(start))
	}
	s.followGuide(snippets(s.t, "OPERATIONS.md"))
	for _, round := range []struct{ backUp, source string }{
		{s.backUpOnHost(), "/var/lib/ticketing.old"}, {s.backUpOnHost(), "/var/backups"}, {backUp, "/var/backups"},
	} {
		s.add("fill_queue; has_logged 2; next_second")
		s.add("await holds_queue run 2 %s", s.file(round.backUp))
		s.add("refuses 'nothing was changed' run 2 %s", s.file("backup=/var/backups grace=300\n"+send))
		loseCluster()

		values := "backup=" + round.source + "\n"
		s.add("refuses 'grace: parameter' run 2 %s", s.file(values+send))
		s.add("holds_queue run 2 %s", s.file(values+"grace=300\n"+send))
		s.add("run 2 %s | grep 'already recovered'", s.file(values+"grace=300\n"+send))
		s.add("refuses 'already recovered' run 2 %s", s.file(values+"grace=301\n"+send))
		s.add("check_queue")
		s.add("await run 3 %s", s.file(resume))
		s.add("await run 2 %s", s.file(backUp))
		s.runOn(1, endGrace)
		s.add("check_tokens; await_cluster")
	}
	s.add("holds_queue on 2 ticketingd recover '/var/lib/ticketing.old.~1~'")

	loseCluster()
	s.add("await curl -fsS http://10.0.0.{1,2,3}:5280/healthz --fail-early") // as systemd would have waited
	s.runOn(3, "grace=0\n"+s.printed("cluster-init"))
	s.add("check_tokens")
}

// startOver first tries without one member, then recovers an outdated backup, and finally the surviving directory.
func (s *scenario) startOver() {
	onHosts := func(hosts, code string) { s.add("for host in %s; do run $host %s; done", hosts, s.file(code)) }
	stop, start, send := s.printed("cluster-stop"), s.printed("cluster-start"), s.printed("cluster-restore")
	const wrong, right = "backup=/var/backups grace=0\n", "backup='/var/lib/ticketing.old.~1~' grace=300\n"
	s.followGuide(snippets(s.t, "OPERATIONS.md"))
	s.add("await operate semaphore set door --capacity 0")
	s.add("await run 2 %s", s.file(s.printed("node-backup")))
	s.add("fill_queue; has_logged 2; note_time")
	onHosts("1 2 3", stop)
	onHosts("1 2", start)
	s.add("await refuses 'start all members' run 2 %s", s.file(wrong+strings.TrimSpace(send)+" --wait 1"))
	onHosts("3", start)
	s.runOn(2, wrong+send)
	s.add(`await is waiting emil '{"semaphore": "door"}'; check_tokens`)
	s.add("refuses 'nothing was changed' run 2 %s", s.file("backup=/var/lib/ticketing.old grace=0\n"+send))

	onHosts("1 2 3", stop)
	onHosts("1 2 3", start)
	s.add("note_time; holds_queue run 2 %s", s.file(right+s.printed("inspect")))
	s.runOn(2, right+send)
	s.add("check_queue")
	s.runOn(1, endGrace)
	s.add("check_tokens")
}

// recoverStandalone recovers a standalone node on host 3 from an outdated file, and then starts over
// with a copy taken under load.
func (s *scenario) recoverStandalone() {
	guide := blocksOf(s.t, "OPERATIONS.md")["Three hosts, step by step"]
	stop, restore, start := s.printed("node-stop"), s.printed("node-restore"), s.printed("cluster-start")
	s.runOn(1, guide[0])
	s.add("copy_secrets")
	s.configure(3, []int{3})
	s.runOn(3, start)
	s.add("add_service_user 3; await operate semaphore set door --capacity 0")
	s.add("await run 3 %s", s.file(s.printed("node-backup")))
	s.runOn(3, "mv /var/backups/*.tgz outdated.tgz")
	s.add("fill_queue")
	backUp := s.file(s.backUpOnHost())
	s.add("survives_full_disk 3 %s", backUp)
	s.add("holds_queue run 3 %s", backUp)
	s.add("rejects_cut_backup 3")
	s.add("backs_up_under_load 3 %s", backUp)
	s.runOn(3, stop)
	s.runOn(3, "backup=outdated.tgz grace=0\n"+restore)
	s.add("await responds not_found GET anna; note_time")
	s.runOn(3, stop)
	s.runOn(3, "backup=$(echo /var/backups/ticketing-*) grace=300\n"+restore)
	s.add("check_queue")
	s.add("await run 3 %s", s.file(s.printed("node-resume")))
	s.runOn(3, stop+"cp -aT /var/lib/ticketing.old /var/lib/ticketing\n"+start) // a move
	s.add("check_queue")
	s.runOn(3, "echo 'grace = 0' >>/etc/ticketing/ticketing.conf; systemctl restart ticketingd")
	s.add("check_tokens")
}

// recoverGate repeatedly backs up a running gate, and recovers it by the page, with and without the former directory. The steps run in a
// shell that does not stop at errors by itself.
func (s *scenario) recoverGate() {
	places := strings.NewReplacer("/var/lib/ticketing-gate", "$lab/gate", "systemctl stop ticketing-gate", "stop_gate",
		"systemctl start ticketing-gate", "start_gate", "/var/backups", "$lab/backups")
	backUp := places.Replace(s.printed("gate-backup"))
	const variables = `dir=$lab/gate backup=$(ls -d "$lab"/backups/* | tail -n 1)` + "\n"
	followPage := func(variables string) {
		for _, step := range []string{s.printed("gate-stop"), s.printed("gate-restore"), s.printed("gate-start")} {
			s.add("bash %s", s.file(variables+places.Replace(step)))
		}
	}
	s.add(`mkdir "$lab/backups"; start_gate; check_visitors 0 1`)
	s.add(`ticketingd backup "$lab/gate" "$lab/outdated"; check_visitors 2 3 4`)
	for _, losesDirectory := range []bool{false, true} {
		s.add(`next_second; bash %s; stop_gate`, s.file(backUp))
		if losesDirectory {
			s.add(`rm -r "$lab/gate"`)
		}
		s.add("note_time")
		followPage(variables)
		s.add("check_visitors 4 3 2 1 0; visit anna | grep paused; check_gate_token")
	}

	// The buyers whom the wrong backup lacks poll in reverse order, and the operator starts over.
	followPage("backup=$lab/outdated\n")
	s.add("await is_at emil 2; await is_at dora 3; await is_at cleo 4")
	followPage(variables)
	s.add("check_visitors 4 3 2 1 0")
	s.add("bash %s", s.file(places.Replace(s.printed("gate-resume"))))

	// A backup from a presale keeps the public out, until the operator ends that presale again.
	s.add(`stop_gate; echo 7K3M-9QXA-B2CD-W4TZ >"$lab/gate/codes.csv"; start_gate --codes "$lab/gate/codes.csv"`)
	s.add(`ticketingd backup "$lab/gate" "$lab/presale"; ticketingd recover "$lab/presale" | grep -E '^semaphores: +1 kept'`)
	s.add(`ticketing semaphore set door --data-dir "$lab/gate" --public`)
	followPage("backup=$lab/presale\n")
	s.add(`visit anna | grep outage; grep 'run: ticketing semaphore set door .* --public' "$lab/gate.log"`)
	s.add("bash %s", s.file(places.Replace(s.printed("gate-public"))))
	s.add("check_visitors 4 3 2 1 0")

	s.add(`stop_gate; rm "$lab"/gate/server/raft/wal/*.wal; next_second; fails bash %s`, s.file(backUp))
	s.add(`test "$(ls -A "$lab/backups" | wc -l)" = 2`)
	s.add(`for backup in "$lab"/backups/*; do ticketingd recover --strict "$backup"; done`)
}
