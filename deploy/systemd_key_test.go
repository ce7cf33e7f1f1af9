//go:build systemd

package deploy

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// This file has the changes through which a shop that enforces its key must keep selling.

const (
	gateSecret  = "/etc/ticketing/gate-secret"
	phpVerifier = "/usr/share/ticketing/gate/verify/ticketing-signature.php"
	shopKeyFile = "/var/www/shop/key"
)

func shopKey(t *testing.T) string { return string(read(t, shopKeyFile)) }

func setShopKey(t *testing.T, setting string) {
	write(t, shopKeyFile, setting)
	run(t, "chmod", "644", shopKeyFile)
}

func enforceShopKey(t *testing.T) { setShopKey(t, strings.TrimPrefix(shopKey(t), "try:")) }

// expectSignatureLine requires that a site check's line "signature" has this status.
func expectSignatureLine(t *testing.T, said, status string) {
	t.Helper()
	if !regexp.MustCompile(`(?m)^` + status + ` +signature `).MatchString(said) {
		t.Errorf("want %s for the signature in:\n%s", status, said)
	}
}

// expectSigned is expectEntry, and also requires that the shop finds the signature valid.
func (c *customer) expectSigned(t *testing.T, path, want string) {
	t.Helper()
	response := c.expectEntry(t, path+"?ticketing-check", want)
	if verdict := response.Header.Get("Ticketing-Verdict"); verdict != "valid accepted" {
		t.Fatalf("POST %s: the shop's verdict is %q", path, verdict)
	}
}

// expectOrders requires that an admitted buyer, staff and a new visitor can order, and that a webhook arrives.
func expectOrders(t *testing.T, buyer *customer) {
	t.Helper()
	buyer.expectSigned(t, orderPath, "admitted")
	newStaff(t).expectSigned(t, orderPath, "staff")
	newCustomer(t, strangerHost).expectSigned(t, "/webhook", "open")
	expectOpenShop(t)
}

func newAdmittedBuyer(t *testing.T) *customer {
	t.Helper()
	buyer := newCustomer(t, buyerHost)
	buyer.awaitShop(t)
	return buyer
}

func sellWithoutRoom(t *testing.T, apply func(*testing.T)) {
	buyer, staff := newAdmittedBuyer(t), newStaff(t)
	for _, flag := range []string{"--observe ", "--off "} {
		edit(t, gateConfig, "--shop ", flag+"--shop ")
		apply(t)
		buyer.expectSigned(t, orderPath, "off")
		staff.expectSigned(t, orderPath, "off")
		newCustomer(t, strangerHost).expectSigned(t, orderPath, "off")
		newCustomer(t, strangerHost).expectSigned(t, "/webhook", "off")
		edit(t, gateConfig, flag, "")
	}
	apply(t)
	expectOrders(t, buyer)
}

// changeSecret follows a page from its block add-secret, and orders at every stage. Since a site check
// takes most of a minute, only one journey passes dropTooEarly as slip, and the others skipSlip.
func changeSecret(t *testing.T, page *reader, apply, slip func(*testing.T)) {
	buyer, oldKey := newAdmittedBuyer(t), shopKey(t)
	add := page.next(t, "add-secret")
	shell(t, add)
	fails(t, add, "finish the last change first")
	apply(t)
	expectOrders(t, buyer)

	page.run(t, "swap-secrets")
	apply(t)
	expectOrders(t, buyer)
	slip(t)

	setShopKey(t, "try:"+page.run(t, "new-key"))
	expectOrders(t, buyer)
	enforceShopKey(t)
	expectOrders(t, buyer)

	buyer = newAdmittedBuyer(t) // a day later
	page.run(t, "drop-secret")
	apply(t)
	expectOrders(t, buyer)

	newKey := shopKey(t)
	setShopKey(t, oldKey)
	sellAgain(t, buyer, "wrong")
	setShopKey(t, newKey)
}

// dropTooEarly runs the last step while the shop has the old key.
func dropTooEarly(t *testing.T) {
	fails(t, openPage(t, "GATE-DEPLOYMENT.md", "drop-secret").next(t, "drop-secret"), "the old secret stays")
}

func skipSlip(*testing.T) {}

// sellAgain requires that the shop refuses a buyer's order, and does the runbook's first two steps.
func sellAgain(t *testing.T, buyer *customer, finding string) {
	t.Helper()
	const shopLog = "/var/log/nginx/error.log"
	logged := len(read(t, shopLog))
	if response := buyer.post(orderPath, nil); response.Status != http.StatusForbidden {
		t.Fatalf("the order gets %d, want a refusal: %s", response.Status, response.Body)
	}
	setShopKey(t, onlyMatch(t, manual+"RUNBOOK.md", "To sell again, put `([^`]*)` before the key")+shopKey(t))
	if response := buyer.post(orderPath, nil); response.Body != "the shop" {
		t.Fatalf("after the runbook's first step, the order gets %d: %s", response.Status, response.Body)
	}
	if log := string(read(t, shopLog)[logged:]); !strings.Contains(log, finding) {
		t.Errorf("want %q in the shop's log: %s", finding, log)
	}
}

func backUpGate(t *testing.T) string {
	backup := t.TempDir() + "/gate"
	run(t, "ticketingd", "backup", gateDir, backup)
	return backup
}

func recoverOnSameHost(t *testing.T) {
	buyer := newAdmittedBuyer(t)
	recoverGate(t, backUpGate(t))
	semaphore(t, "resume door")
	expectOrders(t, buyer)
}

// recoverWithoutSecret recovers the gate on a new host, where the operator at first keeps the secret
// that the package has generated, and turns to --off.
func recoverWithoutSecret(t *testing.T) {
	buyer, backup := newAdmittedBuyer(t), backUpGate(t)
	flags, secret, key := string(read(t, gateConfig)), string(read(t, gateSecret)), shopKey(t)
	replaceHost(t)
	shell(t, "backup="+backup+"\n"+openPage(t, "RECOVERY.md", "gate-restore").next(t, "gate-restore"))
	write(t, gateConfig, flags)
	fails(t, "systemctl start "+gateUnit, "failed")
	awaitJournal(t, gateUnit, "lacks the secret")

	edit(t, gateConfig, "--shop ", "--off --shop ")
	if said := repeatStep(t, "apply"); !strings.Contains(said, "former key") {
		t.Errorf("want a warning of the shop's key: %s", said)
	}
	sellAgain(t, buyer, "wrong")
	setShopKey(t, shell(t, onlyMatch(t, manual+"RUNBOOK.md", "`(ticketing gate shop-key[^`]*)`")))
	buyer.expectSigned(t, orderPath, "off")

	write(t, gateConfig, flags)
	write(t, gateSecret, secret)
	setShopKey(t, key)
	applyToGate(t)
	semaphore(t, "resume door")
	expectOrders(t, buyer)
}

// replaceHost leaves a new installation of the package, with new secrets.
func replaceHost(t *testing.T) {
	purge(t)
	installWithManual(t)
	// Here /var/lib/private is a mount, into which systemd could not move the recovered directory.
	run(t, "ln", "-s", "private/ticketing-gate", gateDir)
}
