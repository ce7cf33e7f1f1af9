//go:build systemd

package deploy

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// upgrade starts with the latest release, a drop-in and a waiter. It then makes that release's whole
// unit the operator's own, and ends with a rollback.
func upgrade(t *testing.T, flags string) {
	install(t, oldVersion)
	defer purge(t)
	oldUnit := read(t, "/lib/systemd/system/"+gateUnit)
	oldCommand := regexp.MustCompile(`(?m)^ExecStart=(.*\\\n)*.*`).Find(oldUnit)
	setFlags(t, flags)
	override(t, gateUnit, "ExecStartPre=+/bin/sh -c 'echo >>/run/starts'", "ExecStart=", string(oldCommand))
	run(t, "systemctl", "enable", "--now", gateUnit)
	awaitGate(t)
	buyer := joinPaused(t)
	run(t, "ticketingd", "backup", gateDir, "/var/backups/old")
	token := expectHigherToken(t, 0)

	install(t, newVersion)
	expectRunning(t, oldVersion)
	shell(t, applyCommand(t, "ticketing.conf"))
	applyFlags(t, flags)
	expectRunning(t, newVersion)
	token = expectHigherToken(t, token)
	buyer.expectPlace(t)
	if starts := len(read(t, "/run/starts")); starts != 2 {
		t.Errorf("the operator's command ran %d times in two starts and a check", starts)
	}
	recoverGate(t, "/var/backups/old")
	buyer.expectPlace(t)

	write(t, "/etc/systemd/system/"+gateUnit, string(oldUnit))
	run(t, "systemctl", "daemon-reload")
	applyFlags(t, flags)
	awaitGate(t)
	buyer.expectPlace(t)

	restartNode := openPage(t, "UPGRADING.md", "rollback-restart").next(t, "rollback-restart")
	install(t, oldVersion)
	applyFlags(t, flags)
	shell(t, restartNode)
	expectRunning(t, oldVersion)
	expectHigherToken(t, token)
	buyer.expectPlace(t)
}

// expectRunning requires that the processes of both services have this version.
func expectRunning(t *testing.T, version string) {
	t.Helper()
	for _, unit := range []string{nodeUnit, gateUnit} {
		program := "/proc/" + property(t, unit, "MainPID") + "/exe"
		if said := run(t, program, "--version"); !strings.Contains(said, version) {
			t.Errorf("%s runs %s, want %s", unit, said, version)
		}
	}
}

// expectHigherToken takes a lock from the node, and returns its fencing token.
func expectHigherToken(t *testing.T, last uint64) uint64 {
	t.Helper()
	token := lock(t, strings.TrimSpace(string(read(t, "/etc/ticketing/client-tokens"))))
	if token <= last {
		t.Errorf("the token %d follows %d", token, last)
	}
	return token
}

func mistypeFlags(t *testing.T, flags string) {
	before := property(t, gateUnit, "MainPID")
	write(t, gateDir+"/roots.csv", "code\n7K3M-9QXA-B2CD-W4TZ\n")
	for mistake, want := range map[string]string{
		"--rat 5/s":                           "unknown flag",
		"--rate 5/x":                          "must be N/s or N/m",
		"--template /etc/ticketing/none.html": "no such file",
		"--codes " + gateDir + "/roots.csv":   "permission denied",
		"--listen 10.9.9.9:8080":              "cannot assign requested address",
		"--listen 127.0.0.1:5280":             "another program",
		"--admin 127.0.0.1:5280":              "another program",
	} {
		setFlags(t, flags+" "+mistake)
		fails(t, applyCommand(t, "gate.conf"), want)
	}
	write(t, "/etc/ticketing/gate.conf", `GATE_FLAGS="`+flags+"\"\n--off\n")
	fails(t, applyCommand(t, "gate.conf"), "inside the quotes")
	if after := property(t, gateUnit, "MainPID"); after != before || fetch(http.MethodGet, "/open/") != "the shop" {
		t.Errorf("the checks have disturbed the gate: process %s is now %s", before, after)
	}
	left := shell(t, "ls /run /run/credentials /run/systemd/system; cat /proc/1/mountinfo; systemctl list-units --all --type service")
	if strings.Contains(left, "ticketing_check") {
		t.Errorf("the checks have left something: %s", left)
	}
	// The mount units of systemd may lag behind the kernel's table.
	await(t, "systemd lists no unit of a check", func() bool {
		return !strings.Contains(run(t, "systemctl", "list-units", "--all"), "ticketing_check")
	})

	setFlags(t, flags+" --rat 5/s")
	fails(t, "systemctl restart "+gateUnit, "failed")
	applyFlags(t, flags)
	if page := fetch(http.MethodGet, "/open/"); page != "the shop" {
		t.Errorf("right after the restart: %s", page)
	}
}

func rewriteCodes(t *testing.T, flags string) {
	const list, issue = gateDir + "/codes.csv", "ticketing gate codes %s --url https://example.com/ --output %s"
	write(t, "/srv/members.csv", "name\nAnn\n")
	shell(t, fmt.Sprintf(issue, "/srv/members.csv", list))
	applyFlags(t, flags+" --codes "+list)
	appendTo(t, list, ",,,Dee\n")
	shell(t, fmt.Sprintf(issue, list, list))
	run(t, "systemctl", "restart", gateUnit)
	if metrics := run(t, "curl", "-s", "http://127.0.0.1:5380/metrics"); !strings.Contains(metrics, "\nticketing_gate_codes 2\n") {
		t.Error("the gate lacks the new code")
	}
	run(t, "ticketing", "semaphore", "set", "door", "--data-dir", gateDir, "--public")
	applyFlags(t, flags)
}

func backUpAndRecover(t *testing.T) {
	const backup = "/var/backups/gate"
	buyer := joinPaused(t)
	if said := run(t, "ticketingd", "backup", gateDir, backup); !strings.Contains(said, "/etc/ticketing/page.html") || strings.Contains(said, "/run/") {
		t.Errorf("want the template named, and no credential: %s", said)
	}
	owner := strings.TrimSpace(run(t, "stat", "-L", "-c", "%u", gateDir))
	t.Logf("the gate's directory belongs to user %s", owner)
	for _, user := range []string{"65534", "ticketing", owner} {
		fails(t, "setpriv --reuid "+user+" ls "+backup, "Permission denied")
	}
	recoverGate(t, backup)
	buyer.expectPlace(t)
	if got := strings.TrimSpace(run(t, "stat", "-L", "-c", "%u", gateDir+"/gate-state.json")); got != owner {
		t.Errorf("the recovered state belongs to %s, want %s", got, owner)
	}
}

func editCalendar(t *testing.T, shop string) {
	const rock, jazz = "room,paths\nrock,/rock/\n", "jazz,/jazz/\n"
	flags := "--shop " + shop + " --rooms "
	write(t, "/etc/ticketing/rooms.csv", rock)
	applyFlags(t, flags+"/etc/ticketing/rooms.csv")
	awaitJournal(t, gateUnit, "sees no edit until a restart; move it to "+gateDir)
	for _, name := range []string{"rock", "jazz"} {
		semaphore(t, "set "+name+" --capacity 10 --rate 5/s --open-at +1h")
	}
	appendTo(t, "/etc/ticketing/rooms.csv", jazz)
	fails(t, "ticketing gate rooms /etc/ticketing/rooms.csv --data-dir "+gateDir, "follows another text")

	const calendar = gateDir + "/rooms.csv"
	write(t, calendar, rock)
	run(t, "chmod", "644", calendar)
	applyFlags(t, flags+calendar)
	if page := fetch(http.MethodGet, "/jazz/"); page != "the shop" {
		t.Errorf("before its row: %s", page)
	}
	appendTo(t, calendar, jazz)
	await(t, "the added room is on", func() bool { return fetch(http.MethodGet, "/jazz/") != "the shop" })
	shell(t, "ticketing gate rooms "+calendar+" --data-dir "+gateDir)
}

// Each of the next three meets a limit of the sandbox, and then applies the manual's cure.

func listenOnPort80(t *testing.T, flags string) {
	defer override(t, gateUnit)
	flags += " --listen 127.0.0.1:80"
	setFlags(t, flags)
	fails(t, applyCommand(t, "gate.conf"), "CAP_NET_BIND_SERVICE")
	fails(t, "systemctl restart "+gateUnit, "failed")
	awaitJournal(t, gateUnit, "CAP_NET_BIND_SERVICE")
	override(t, gateUnit, cure(t, "below 1024")...)
	applyFlags(t, flags)
	run(t, "curl", "-fsS", "http://127.0.0.1/open/")
}

func reachUnixSocket(t *testing.T, shop http.Handler) {
	const socket, flags = "/run/shop.sock", "--shop unix:/run/shop.sock --open /open/"
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: shop}}
	server.Start()
	defer server.Close()
	shell(t, "chown www-data:www-data "+socket+"; chmod 770 "+socket)

	defer override(t, gateUnit)
	applyFlags(t, flags)
	awaitJournal(t, gateUnit, "SupplementaryGroups")
	override(t, gateUnit, cure(t, "Unix socket")...)
	applyFlags(t, flags)
	awaitGate(t)
}

func moveDataDir(t *testing.T) {
	const config = "/etc/ticketing/ticketing.conf"
	original := string(read(t, config))
	shell(t, "install -d -o ticketing /srv/ticketing")
	write(t, config, strings.Replace(original, "data_dir = /var/lib/ticketing", "data_dir = /srv/ticketing", 1))
	fails(t, applyCommand(t, "ticketing.conf"), "ReadWritePaths")
	fails(t, "systemctl restart "+nodeUnit, "failed")
	awaitJournal(t, nodeUnit, "ReadWritePaths")
	override(t, nodeUnit, cure(t, "data_dir")...)
	shell(t, applyCommand(t, "ticketing.conf"))
	lock(t, strings.TrimSpace(string(read(t, "/etc/ticketing/client-tokens"))))

	write(t, config, original+"http_bind = 127.0.0.1:443\npersist = all\n")
	fails(t, "systemctl restart "+nodeUnit, "failed")
	awaitJournal(t, nodeUnit, "CAP_NET_BIND_SERVICE")
	write(t, config, original)
	override(t, nodeUnit)
	shell(t, applyCommand(t, "ticketing.conf"))
}

// useVolumes puts the state of both services on mount points, and purges the package.
func useVolumes(t *testing.T, flags string) {
	const private = "/var/lib/private/ticketing-gate"
	install(t, newVersion)
	shell(t, "systemctl stop "+nodeUnit+"; mount -t tmpfs none /var/lib/ticketing; systemctl start "+nodeUnit)
	shell(t, "mkdir "+gateDir+"; mount -t tmpfs none "+gateDir)
	setFlags(t, flags)
	fails(t, applyCommand(t, "gate.conf"), "mount the volume at "+private)
	fails(t, "systemctl start "+gateUnit+" || { systemctl status "+gateUnit+"; false; }", "OPERATIONS.md#the-sandbox")
	shell(t, "systemctl stop "+gateUnit+"; umount "+gateDir+"; rmdir "+gateDir+"; mkdir -p "+private+"; mount -t tmpfs none "+private)
	applyFlags(t, flags)
	awaitGate(t)

	purge(t)
	if left := shell(t, "find /var/lib/ticketing "+private+" -mindepth 1"); left != "" || exists(gateDir) || exists("/etc/ticketing") {
		t.Errorf("the purge has left files: %s", left)
	}
	run(t, "umount", "/var/lib/ticketing", private)
}

func followThreeHosts(t *testing.T) {
	install(t, newVersion)
	t.Cleanup(func() { purge(t) })
	startThreeHosts(t)
}

// startThreeHosts is host 1 of the guide. The two other members run on other loopback addresses,
// as the same user and with the same files, until the test ends.
func startThreeHosts(t *testing.T) {
	const heading, config = "Three hosts, step by step", "/etc/ticketing/ticketing.conf"
	here := strings.NewReplacer("10.0.0.", "127.0.0.")
	blocks, inline := printed(t, "OPERATIONS.md", heading, false), printed(t, "OPERATIONS.md", heading, true)
	command := func(word string) string {
		return inline[slices.IndexFunc(inline, func(code string) bool { return strings.Contains(code, word) })]
	}

	shell(t, blocks[0])
	write(t, config, here.Replace(blocks[1]))
	shell(t, "systemctl stop "+nodeUnit+"; rm -r /var/lib/ticketing/*")
	if said := run(t, "ticketingd", "--config", config, "--check-config"); !strings.Contains(said, "cannot read /etc/ticketing/admin-token") {
		t.Errorf("before the secrets have their owner, root's check says: %s", said)
	}
	fails(t, applyCommand(t, "ticketing.conf"), "permission denied")
	shell(t, command("chown"))
	for _, host := range []string{"2", "3"} {
		shell(t, strings.ReplaceAll("systemd-run --unit memberN --uid ticketing -p StateDirectory=memberN ticketingd --config "+config+
			" --bind 127.0.0.N:5225 --http-bind 127.0.0.N:5290 --admin-bind off --data-dir /var/lib/memberN --audit-dir /var/lib/memberN/audit", "N", host))
		t.Cleanup(func() { shell(t, "systemctl stop member"+host+"; rm -r /var/lib/member"+host) })
	}
	shell(t, command("systemctl start"))
	awaitReady := `timeout 60 sh -c 'until curl -fs http://127.0.0.1:5280/readyz; do sleep 0.1; done'` + "\n"
	if said := shell(t, here.Replace(blocks[2]+awaitReady+blocks[3])); !strings.Contains(said, "\nmine\n") || !strings.Contains(said, "door") {
		t.Errorf("the guide printed: %s", said)
	}
}
