//go:build systemd

package deploy

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

const reservedUnit = "ticketing-gate-reserved.service"

// followLargeSales continues the deployment with LARGE-SALES.md, and then runs a sale.
func followLargeSales(t *testing.T) {
	deployGate(t)
	run(t, "systemctl", "start", reservedUnit)
	if state := property(t, reservedUnit, "ActiveState"); state != "inactive" {
		t.Fatalf("without a shared server, the reserved gate is %s", state)
	}

	page := openPage(t, "LARGE-SALES.md", "server",
		"staging.example.com", "tickets.example.com",
		"--buyers 50000 --over 5m --duration 7m", "--buyers 30 --over 2s --duration 15s --leave 0 --max-p99 1m")
	for _, step := range []func(*testing.T, *reader){moveQueue, reserveGate, raiseLimits, checkAndDrill} {
		step(t, page)
		expectOpenShop(t)
	}
	page.expectEnd(t)

	changeSecret(t, openPage(t, "GATE-DEPLOYMENT.md", "add-secret"), applyToBothGates, skipSlip)
	loseHost(t)
	loseEachGate(t)
	runSale(t, "ADMIN_TOKEN_FILE=/etc/ticketing/admin-token ticketing semaphore", "")
	sellWithoutRoom(t, applyToBothGates)
	turnBothGatesOff(t)
}

func moveQueue(t *testing.T, page *reader) {
	appendTo(t, "/etc/ticketing/ticketing.conf", page.next(t, "server"))
	page.run(t, "door")
	expectOpenShop(t)
	edit(t, gateConfig, "--rate 5/s", strings.TrimSpace(page.next(t, "flag")))
	page.run(t, "apply")
	// A command for the former server must not seem to have stopped the sale.
	fails(t, "ticketing semaphore pause door --data-dir "+gateDir, "--ticketing")
}

func reserveGate(t *testing.T, page *reader) {
	page.run(t, "reserve")
}

func raiseLimits(t *testing.T, page *reader) {
	earlier := openPage(t, "GATE-DEPLOYMENT.md", "nginx").next(t, "nginx")
	edit(t, "/etc/nginx/nginx.conf", earlier, page.next(t, "limits"))
	listen := regexp.MustCompile(`listen 443 [^;]*;`).Find(read(t, siteConfig))
	edit(t, siteConfig, string(listen), page.next(t, "site"))
	awaitReload(t, func() { page.run(t, "reload") })
}

func checkAndDrill(t *testing.T, page *reader) {
	want := onlyMatch(t, manual+"LARGE-SALES.md", "must say `([^`]*)`")
	said := page.run(t, "check")
	if !strings.Contains(said, want) {
		t.Errorf("want %q in:\n%s", want, said)
	}
	expectSignatureLine(t, said, "ok")
	edit(t, gateConfig, "--places-per-address 20", "")
	applyToBothGates(t)
	page.run(t, "drill")
}

// applyToBothGates applies gate.conf with the command for one gate, and waits for the other.
func applyToBothGates(t *testing.T) {
	before := property(t, reservedUnit, "InvocationID")
	repeatStep(t, "apply")
	await(t, "the reserved gate has restarted", func() bool {
		return property(t, reservedUnit, "InvocationID") != before && property(t, reservedUnit, "ActiveState") == "active"
	})
}

// loseHost keeps only what RECOVERY.md names, and recovers the server and both gates from that.
func loseHost(t *testing.T) {
	const asAdmin = "export ADMIN_TOKEN_FILE=/etc/ticketing/admin-token\n"
	kept := t.TempDir()
	from := onlyMatch(t, manual+"LARGE-SALES.md", "`--from ([^`]*)`")
	edits := []string{"/var/backups", kept, "10.0.0.1:5280,10.0.0.2:5280,10.0.0.3:5280", from, "--data-dir " + gateDir, ""}
	follow := func(variables string, blocks ...string) {
		for _, name := range blocks {
			shell(t, asAdmin+variables+"\n"+openPage(t, "RECOVERY.md", name, edits...).next(t, name))
		}
	}
	shell(t, asAdmin+"ticketing semaphore pause door")
	buyer := newCustomer(t, buyerHost)
	before := buyer.awaitState(t, "paused")
	follow("", "gate-backup", "node-backup")
	run(t, "cp", "-a", "/etc/ticketing", kept+"/etc")

	replaceHost(t)
	run(t, "cp", "-aT", kept+"/etc", "/etc/ticketing")
	follow("grace=0 backup=$(echo "+kept+"/*.tgz)", "node-stop", "node-restore")
	follow("backup=$(echo "+kept+"/gate-*)", "gate-stop", "gate-restore", "gate-start")
	shell(t, onlyMatch(t, manual+"RECOVERY.md", "`(systemctl enable [^`]*)`")+" "+reservedUnit)
	if after := buyer.awaitState(t, "paused"); after.ID != before.ID || after.ID == "" || after.Ended != "" {
		t.Errorf("the buyer's place %+v has become %+v", before, after)
	}
	follow("", "gate-resume")
	buyer.awaitShop(t)
	expectOrders(t, buyer)
}

func loseEachGate(t *testing.T) {
	buyer := newAdmittedBuyer(t)
	stranger := newCustomer(t, strangerHost)
	expectPayment := func() {
		buyer.expectSigned(t, orderPath, "admitted")
		stranger.expectSigned(t, "/webhook", "open")
	}

	run(t, "systemctl", "stop", gateUnit)
	expectPayment()
	if status := stranger.load("/").Status; status != http.StatusServiceUnavailable {
		t.Errorf("without the crowd's gate, a newcomer gets %d", status)
	}
	applyToBothGates(t)

	run(t, "systemctl", "stop", reservedUnit)
	expectPayment()
	run(t, "systemctl", "start", reservedUnit)
}

func turnBothGatesOff(t *testing.T) {
	buyer := newAdmittedBuyer(t)
	edit(t, gateConfig, "--shop ", "--off --shop ")
	applyToBothGates(t)
	run(t, "systemctl", "stop", gateUnit)
	await(t, "the reserved gate is off", func() bool {
		return newCustomer(t, strangerHost).post("/webhook", nil).Header.Get("Shop-Saw-Entry") == "off"
	})
	buyer.expectSigned(t, orderPath, "off")
}
