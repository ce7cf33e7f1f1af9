//go:build compat

package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// stepsFrom is the release that the changelog's ordered steps begin with.
const stepsFrom = "1.19.0"

// upgradeSteps has the bold words of each of those steps, and what an operator does for it.
var upgradeSteps = []struct {
	title  string
	follow func(*installation, instruction)
}{
	{"Start from 1.19.0.", (*installation).checkVersions},
	{"Make token columns 64 bits wide", (*installation).tryNarrowTokens},
	{"Send the admin token on loopback too.", (*installation).sendAdminToken},
	{"Choose a data directory for each node and gate that has none.", (*installation).chooseDefaultDirectories},
	{"Install the new release, and check your settings.", (*installation).install},
	{"Restart the nodes.", (*installation).restartNodes},
	{"Restart the gates.", (*installation).restartGate},
}

// TestChangelogStepsUpgradeARunningRelease follows the steps on programs that were started without a data directory.
// Then it kills or restarts them all, and rolls them back.
func TestChangelogStepsUpgradeARunningRelease(t *testing.T) {
	needsLatest(t)
	needsExactly(t, stepsFrom)
	t.Parallel()
	steps := listUnder(t, "Upgrading from "+stepsFrom)
	var titles, known []string
	for _, step := range steps {
		titles = append(titles, step.title())
	}
	for _, step := range upgradeSteps {
		known = append(known, step.title)
	}
	if !slices.Equal(titles, known) {
		t.Fatalf("the changelog has the steps\n%q\nand this test follows\n%q", titles, known)
	}

	in := startInstallation(t)
	for i, step := range steps {
		t.Logf("step %d: %s", i+1, step.title())
		upgradeSteps[i].follow(in, step)
	}
	in.expectAdminTokenNeeded()
	in.expectStateSurvives()
	in.rollBack(listUnder(t, "Rolling back to "+stepsFrom)[0])
	in.finish()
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
