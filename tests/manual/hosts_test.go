package manual_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// runbookCommand matches the inline code that the runbook means to be run.
var runbookCommand = regexp.MustCompile(`^(ticketing|curl|du|systemctl|journalctl) `)

// filledIn does what the runbook leaves to its reader: it replaces the placeholders, and confirms a reset.
var filledIn = strings.NewReplacer(" ID", " user:42", " TIME --shuffle", " +24h --shuffle --yes", " TIME", " +24h")

// TestGuideThenRunbook follows "Three hosts, step by step" on hosts in network namespaces, and then runs every command of the
// runbook on one of them, and last turns TLS on. Commands and configuration come from the pages. testdata/hosts.sh stands in for machines and systemd.
func TestGuideThenRunbook(t *testing.T) {
	dir := programsForHosts(t)
	s := scenario{t: t, dir: dir}
	s.add("PATH=%s:$PATH; source %shosts.sh", dir, testdata)
	s.followGuide(snippets(t, "OPERATIONS.md"))
	s.followRunbook(snippets(t, "RUNBOOK.md"))
	// The audit log is written in the background, so the runbook's own reads may precede these events.
	s.add("await audited forced")
	s.add("await audited 'user:42.*removed'")
	s.makeCertificates(snippets(t, "OPERATIONS.md"))
	out := bash(t, isolated, strings.Join(s.lines, "\n"))
	for _, want := range []string{
		"\nmine\n", "\nencrypted\n", "released: seat-4711", "id cart", "waiting, promoted", "ticketing_busy_total{", "msg=listening",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no command printed %q", want)
		}
	}
	t.Log(out)
}

// needHosts skips a test unless slow tests are enabled, and testdata/hosts.sh can run.
func needHosts(t *testing.T) {
	t.Helper()
	slow.Test(t) // builds the programs and runs clusters
	probe := slices.Concat(isolated[1:], []string{"ip", "link", "add", "probe", "type", "veth"})
	if out, err := exec.CommandContext(t.Context(), isolated[0], probe...).CombinedOutput(); err != nil {
		t.Skipf("needs Linux namespaces and ip: %v: %s", err, out)
	}
}

// programsForHosts is needHosts, which also builds the programs and returns their directory.
func programsForHosts(t *testing.T) string {
	t.Helper()
	needHosts(t)
	dir := t.TempDir()
	for _, program := range []string{daemon.Product, daemon.CLI} {
		if _, err := daemon.Build(t.Context(), program, dir); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func snippets(t *testing.T, path string) []markdown.Snippet {
	t.Helper()
	page, err := markdown.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	return page.Snippets
}

// scenario collects the lines of a script for testdata/hosts.sh.
type scenario struct {
	t     *testing.T
	dir   string
	lines []string
}

func (s *scenario) add(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

// file saves text from a page, which therefore needs no quoting, and returns the path.
func (s *scenario) file(text string) string {
	path := filepath.Join(s.dir, fmt.Sprint("snippet-", len(s.lines)))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// configure writes the guide's configuration on a host, for nodes on these hosts. A single node gets PERSIST=all.
func (s *scenario) configure(host int, nodes []int) {
	config := blocksOf(s.t, "OPERATIONS.md")["Three hosts, step by step"][1]
	config = strings.ReplaceAll(config, "10.0.0.1", fmt.Sprint("10.0.0.", host))
	if len(nodes) == 1 {
		config = regexp.MustCompile(`(?m)^(cluster|peer_token_file) .*\n`).ReplaceAllString(config, "") + "persist = all\n"
	}
	var members []string
	for _, node := range nodes {
		members = append(members, fmt.Sprintf("10.0.0.%d:5225", node))
	}
	config = regexp.MustCompile(`(?m)^cluster .*`).ReplaceAllString(config, "cluster = "+strings.Join(members, ","))
	s.add("on %d cp %s /etc/ticketing/ticketing.conf", host, s.file(config))
}

// inline returns the inline code with this beginning in a section of a page.
func (s *scenario) inline(path, heading, beginning string) string {
	for _, snippet := range snippets(s.t, path) {
		if snippet.Inline && snippet.Heading == heading && strings.HasPrefix(snippet.Code, beginning) {
			return snippet.Code
		}
	}
	s.t.Fatalf("%q in %s has no `%s`", heading, path, beginning)
	return ""
}

// words returns the numbers of hosts as the arguments of a command.
func words(hosts []int) string { return strings.Trim(fmt.Sprint(hosts), "[]") }

func (s *scenario) followGuide(all []markdown.Snippet) {
	var blocks []string
	var start, dashboard string
	for _, snippet := range all {
		switch {
		case snippet.Heading != "Three hosts, step by step":
		case !snippet.Inline:
			blocks = append(blocks, snippet.Code)
		case strings.HasPrefix(snippet.Code, "systemctl start"):
			start = snippet.Code
		case strings.HasPrefix(snippet.Code, "http://"):
			dashboard = snippet.Code
		}
	}
	if len(blocks) != 4 || start == "" || dashboard == "" {
		s.t.Fatalf("want secrets, configuration, bootstrap and checks, a start and the dashboard's URL; got %q, %q, %q", blocks, start, dashboard)
	}
	secrets, config, bootstrap, checks := blocks[0], blocks[1], blocks[2], blocks[3]
	s.add("run 1 %s", s.file(secrets))
	s.add("copy_secrets")
	for host := 1; host <= 3; host++ {
		lines := strings.SplitAfterN(config, "\n", 3)
		own := strings.ReplaceAll(lines[0]+lines[1], "10.0.0.1", fmt.Sprint("10.0.0.", host))
		s.add("on %d cp %s /etc/ticketing/ticketing.conf", host, s.file(own+lines[2]))
		s.add("run %d %s", host, s.file(start))
	}
	s.add("run 1 %s", s.file(bootstrap+succeeded+"await_cluster\n"+checks))
	s.add("browse %s", dashboard)
	s.add("fail_over")
}

// makeCertificates follows that section with the laptop as the CA, and then renews the certificates.
func (s *scenario) makeCertificates(all []markdown.Snippet) {
	var blocks []string
	var restart string
	for _, snippet := range all {
		switch {
		case snippet.Heading != "Make certificates":
		case !snippet.Inline:
			blocks = append(blocks, snippet.Code)
		case strings.HasPrefix(snippet.Code, "systemctl restart"):
			restart = snippet.Code
		}
	}
	if len(blocks) != 4 || restart == "" {
		s.t.Fatalf("want the CA, certificates, configuration and a check, and a restart; got %q, %q", blocks, restart)
	}
	authority, issue, config, check := blocks[0], blocks[1], blocks[2], blocks[3]
	s.add("on_laptop . %s", s.file(authority+succeeded+issue))
	s.add("copy_certificates")
	for host := 1; host <= 3; host++ {
		s.add("on %d tee -a /etc/ticketing/ticketing.conf <%s", host, s.file(config))
		s.add("run %d %s", host, s.file(restart))
	}
	s.add("await_tls")
	s.add("run 3 %s", s.file(check))

	s.add("on_laptop ticketing-ca %s", s.file(issue))
	s.add("copy_certificates")
	s.add("await_renewal")
	s.add("run 1 %s", s.file(check))
}

// followRunbook runs each procedure in a new shell that has run the introduction's commands, on a host that the guide did not use.
func (s *scenario) followRunbook(all []markdown.Snippet) {
	var headings []string
	commands := map[string]string{}
	for _, snippet := range all {
		code := filledIn.Replace(strings.TrimSpace(snippet.Code))
		switch {
		case code == "ticketing init": // the page warns against it
			continue
		case strings.Contains(code, "ticketing-gate"), strings.HasPrefix(code, "ticketing gate "): // these hosts have no gate; the test of the units in deploy has one
			continue
		case snippet.Inline && (snippet.Heading == "Runbook" || !runbookCommand.MatchString(code)):
			continue
		case commands[snippet.Heading] == "":
			headings = append(headings, snippet.Heading)
		}
		commands[snippet.Heading] += code + "\n" + succeeded
	}
	if len(headings) < 12 {
		s.t.Fatalf("found commands only under %q", headings)
	}
	for _, heading := range headings[1:] {
		s.add("echo '## %s'; stage_sale", heading)
		s.add("run 2 %s <<<seat-4711", s.file(commands["Runbook"]+commands[heading]))
	}
}
