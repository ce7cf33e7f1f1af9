package manual_test

import (
	"regexp"
	"strings"
	"testing"
)

// cronHosts starts a node, and defines the job, which ends at once and leaves a line for each run.
const cronHosts = `
echo secret-of-the-cron-hosts >cron-token
printf '%s\n' secret-of-the-web-shop secret-of-the-cron-hosts >client-tokens
printf '#!/bin/sh\necho ran >>runs\n' >report
chmod +x report
: >runs
count() { echo "$1: $(wc -l <runs) runs"; }
start_node() {
  ticketingd --client-tokens-file client-tokens --data-dir data 2>node.log &
  await_port 5225
}
`

// TestCronJobRunsOnce plays the crontab of CLIENTS.md on several hosts. A host whose clock is behind
// starts after the job has ended elsewhere.
func TestCronJobRunsOnce(t *testing.T) {
	start := installedPrograms(t)
	crontab := strings.NewReplacer(
		"10.0.0.1:5225,10.0.0.2:5225,10.0.0.3:5225", "127.0.0.1:5225",
		"/etc/ticketing/", "./",
		"/usr/local/bin/", "./",
	).Replace(namedBlock(t, "CLIENTS.md", "cron"))
	// Cron ends a command at a percent sign.
	parts := regexp.MustCompile(`^(\w+=\S+)\n(?:\S+ ){5}([^%'\n]+)\n$`).FindStringSubmatch(crontab)
	if parts == nil {
		t.Fatalf("want one variable and one job, got:\n%s", crontab)
	}
	variable, command := parts[1], parts[2]
	frequent := strings.NewReplacer("nightly", "frequent", "--lease 240", "--lease 2").Replace(command)

	out := bash(t, isolated, start+cronHosts+"export "+variable+`
host() { sh -c '`+command+`' && echo "exit 0" || echo "exit $?"; }
host
count "without a server"

start_node
hosts=()
for _ in 1 2 3; do
  host &
  hosts+=($!)
done
wait "${hosts[@]}"
count "three punctual hosts"
host
count "and a late one"

: >runs
for _ in 1 2; do sh -c '`+frequent+`'; done
count "two periods"

: >runs
for _ in 1 2; do ticketing lock plain --wait 5 --client-token-file cron-token -- ./report; done
count "a plain lock"`)

	for want, times := range map[string]int{
		"without a server: 0 runs":     1,
		"three punctual hosts: 1 runs": 1,
		"and a late one: 1 runs":       1,
		"two periods: 2 runs":          1,
		"a plain lock: 2 runs":         1,
		"exit 0\n":                     1,
		"exit 122\n":                   1,
		"exit 124\n":                   3,
	} {
		if got := strings.Count(out, want); got != times {
			t.Errorf("got %q %d times, want %d, in:\n%s", want, got, times, out)
		}
	}
}
