package manual_test

import (
	"cmp"
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var releasedCommit = flag.String("release", "", "the commit to roll back to (default: the latest release in scripts/compat)")

// release is a directory of programs, and the version that they report.
type release struct{ programs, version string }

// TestUpgradeAndRollback upgrades the latest release to this tree during a sale, and rolls it back, as UPGRADING.md says.
func TestUpgradeAndRollback(t *testing.T) {
	needHosts(t)
	earlier, later := buildReleased(t), buildUnreleased(t)
	for name, follow := range map[string]func(s *scenario, earlier, later release){
		"cluster":         (*scenario).rollBackCluster,
		"standalone node": (*scenario).rollBackStandalone,
		"gate":            (*scenario).rollBackGate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := scenario{t: t, dir: t.TempDir()}
			s.add("for file in hosts recovery changes rollback; do source %s$file.sh; done", testdata)
			s.add("install_release %s", earlier.programs)
			follow(&s, earlier, later)
			t.Log(bash(t, isolated, strings.Join(s.lines, "\n")))
		})
	}
}

func buildReleased(t *testing.T) release {
	commit := cmp.Or(*releasedCommit, firstGroup(t, "../scripts/compat", `(?m)^releases=\(.* (\w+)\)`))
	if exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("needs a clone that has commit %s", commit)
	}
	dir := t.TempDir()
	bash(t, nil, ". scripts/tools.sh; unpack_release "+commit+" "+dir+"; go -C "+dir+" build -buildvcs=false -o bin/ ./cmd/...")
	version := firstGroup(t, filepath.Join(dir, "internal", "settings", "version.go"), `sourceVersion = "(.*)"`)
	return release{filepath.Join(dir, "bin"), version}
}

// buildUnreleased gives this tree a version of its own, because the source keeps the latest release's until the next.
func buildUnreleased(t *testing.T) release {
	r := release{t.TempDir(), "99.0.0"}
	setVersion := "-X github.com/ticketing-go/ticketing/internal/settings.release=" + r.version
	bash(t, nil, "go build -buildvcs=false -ldflags '"+setVersion+"' -o "+r.programs+"/ ./cmd/...")
	return r
}

// upgradeCheck is the command that the upgrade's procedure names to find the nodes that are left.
func (s *scenario) upgradeCheck() string {
	command := s.inline("UPGRADING.md", "The procedure", "ticketing status")
	return "export ADMIN_TOKEN_FILE=/etc/ticketing/admin-token\n" + strings.ReplaceAll(command, "HOST", "$host")
}

func (s *scenario) rollBackCluster(earlier, later release) {
	s.followGuide(snippets(s.t, "OPERATIONS.md"))
	s.add("fill_queue; check_sale")
	s.restartMembers(earlier, later, s.upgradeCheck())
	s.restartMembers(later, earlier, namedBlock(s.t, "UPGRADING.md", "rollback-check"))
}

// restartMembers expects check to show the former version of each member until its restart, and the sale to go on throughout.
func (s *scenario) restartMembers(from, to release, check string) {
	t := s.t
	ready := s.file(namedBlock(t, "UPGRADING.md", "rollback-ready"))
	s.add("install_release %s; order=$(leader_last)", to.programs)
	s.add("for member in $order; do")
	s.add("  await run 3 %s", ready)
	s.add(`  await shows_version %s "$member" %s`, from.version, s.file(check))
	s.add(`  run "$member" %s`, s.file(namedBlock(t, "UPGRADING.md", "rollback-restart")))
	s.add(`  await shows_version %s "$member" %s`, to.version, s.file(check))
	s.add("  await run 3 %s; check_sale", ready)
	s.add("done")
}

func (s *scenario) rollBackStandalone(earlier, later release) {
	t := s.t
	s.runOn(1, blocksOf(t, "OPERATIONS.md")["Three hosts, step by step"][0])
	s.add("copy_secrets")
	s.configure(3, oneNode)
	s.runOn(3, "systemctl start ticketingd")
	s.add("fill_queue; check_sale")
	for _, next := range []release{later, earlier} {
		s.add("install_release %s", next.programs)
		s.runOn(3, namedBlock(t, "UPGRADING.md", "rollback-restart"))
		s.add("await shows_version %s 3 %s", next.version, s.file(namedBlock(t, "UPGRADING.md", "rollback-check")))
		s.add("check_sale")
	}
}

// rollBackGate has some buyers arrive under each release. They return in reverse order, which a lost queue would show.
func (s *scenario) rollBackGate(earlier, later release) {
	s.add("start_gate; check_visitors 0 1")
	s.add("install_release %s; stop_gate; start_gate; check_visitors 1 0 2 3 4", later.programs)
	s.add("install_release %s; stop_gate; start_gate; check_visitors 4 3 2 1 0", earlier.programs)
}
