//go:build compat

package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// procedure has the bold words of each of the changelog's ordered steps, and what an operator does for it.
type procedure []struct {
	title  string
	follow func(*installation, instruction)
}

// TestChangelogStepsUpgradeARunningRelease follows the steps on programs that have their default data directories.
// Then it kills or restarts them all, rolls them back, and upgrades them again.
func TestChangelogStepsUpgradeARunningRelease(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	from := latestVersion(t)
	upgrade := procedure{
		{"Start from " + from + ".", (*installation).checkVersions},
		{"Install the new release, and check your settings.", (*installation).install},
		{"Restart the nodes.", (*installation).restartNodes},
		{"Restart the gates with unchanged flags.", (*installation).restartGate},
	}
	rollback := procedure{
		{"Install " + from + ".", (*installation).installReleased},
		{"Restart the gates with unchanged flags.", (*installation).restartGate},
		{"Restart the nodes.", (*installation).restartNodes},
	}

	in := startInstallation(t)
	upgrade.follow(in, "Upgrading from "+from)
	in.pickCart()
	in.expectStateSurvivesAKill()
	rollback.follow(in, "Rolling back to "+from)
	in.expectPickedSeatsHeld()
	upgrade.follow(in, "Upgrading from "+from)
	in.finish()
}

// follow does the steps under a heading of the changelog, which must be those of p.
func (p procedure) follow(in *installation, heading string) {
	steps := listUnder(in.t, heading)
	var titles, known []string
	for _, step := range steps {
		titles = append(titles, step.title())
	}
	for _, step := range p {
		known = append(known, step.title)
	}
	if !slices.Equal(titles, known) {
		in.t.Fatalf("the changelog has the steps\n%q\nand this test follows\n%q", titles, known)
	}
	for i, step := range steps {
		in.t.Logf("%s, step %d: %s", heading, i+1, step.title())
		p[i].follow(in, step)
	}
}

// instruction is an item of a list in the changelog.
type instruction struct {
	t    *testing.T
	text string
}

var (
	listItem   = regexp.MustCompile(`(?m)^(?:\d+\.|-) .*(?:\n +.*)*`)
	boldWords  = regexp.MustCompile(`\*\*(.*?)\*\*`)
	inlineCode = regexp.MustCompile("`(.*?)`")
)

// listUnder returns the items between a heading of the changelog and the next one.
func listUnder(t *testing.T, heading string) (items []instruction) {
	t.Helper()
	_, section, _ := strings.Cut(readChangelog(t), "\n### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, text := range listItem.FindAllString(section, -1) {
		items = append(items, instruction{t, text})
	}
	if len(items) == 0 {
		t.Fatalf("the changelog has no list under %q", heading)
	}
	return items
}

func (i instruction) title() string {
	match := boldWords.FindStringSubmatch(i.text)
	if match == nil {
		return ""
	}
	return match[1]
}

// code returns the first inline code that begins with prefix.
func (i instruction) code(prefix string) string {
	i.t.Helper()
	for _, match := range inlineCode.FindAllStringSubmatch(i.text, -1) {
		if strings.HasPrefix(match[1], prefix) {
			return match[1]
		}
	}
	i.t.Fatalf("no code begins with %q in: %s", prefix, i.text)
	return ""
}
