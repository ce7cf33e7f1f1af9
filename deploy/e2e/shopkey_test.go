package e2e

import (
	"fmt"
	"strings"
	"testing"
)

const (
	phpImage    = "ticketing-php:test"
	reservedURL = "http://ticketing-gate-reserved:8080/"
	shopURL     = "http://shop.$id.svc.cluster.local:8345/" // in the pod shop, the short name is its own
	staffCode   = "7K3M-9QXA-B2CD-W4TZ"

	addStaffList = `kubectl patch secret ticketing-gate --patch '{"stringData": {"staff.csv": "code\n` + staffCode + `\n"}}'`

	siteCheckInPod = "kubectl exec deployment/ticketing-gate -- /ticketing gate check " + gateURL + " --code-file /secrets/staff.csv"

	// orderLoad makes the admitted buyers of underLoad post to the path at which the PHP shop checks the entry.
	orderLoad = "-gate " + gateURL + "order"
)

// usePHPShop puts a shop with the shipped verifier behind the Service shop. Its image has this machine's PHP.
func (c cluster) usePHPShop() {
	c.t.Helper()
	const files = "/usr/bin/php /usr/share/zoneinfo/UTC /etc/ld.so.cache" // the cache finds libraries outside the default folders
	c.run(`ldd /usr/bin/php | grep -o '/[^ ]*' | tar -ch `+files+` --files-from - | docker import - `+phpImage,
		loadImage(phpImage),
		"kubectl create -f deploy/e2e/testdata/php-shop.yaml",
		"kubectl wait pod php-shop --for condition=Ready --timeout 5m",
		writeInShop("ticketing-signature.php")+`<"$repository/php/signature.php"`,
		writeInShop("index.php")+"<deploy/testdata/site/index.php",
		"kubectl set selector service shop app=php-shop")
}

// writeInShop returns a command that replaces a file of the PHP shop with its input, in one step.
func writeInShop(name string) string {
	return `kubectl exec -i php-shop -- /usr/bin/php -r 'copy("php://stdin", "/shop/new"); rename("/shop/new", "/shop/` + name + `");' `
}

func (c cluster) setShopKey(setting string) {
	c.t.Helper()
	c.write("key", setting)
	c.run(writeInShop("key") + "<key")
}

// setGateArgs restarts the gates with further flags.
func (c cluster) setGateArgs(flags ...string) {
	c.t.Helper()
	flags = append(flags, "--open=POST /webhook", "--staff=/secrets/staff.csv")
	c.run("helm upgrade ticketing deploy/chart --values values.yaml --set 'gate.args={" + strings.Join(flags, ",") + "}'")
	c.awaitRollout()
}

// checkOrders requires that a buyer's order, staff's order and a webhook arrive through both kinds
// of gate with valid signatures and these entries.
func (c cluster) checkOrders(buyer, staff, webhook string) {
	c.t.Helper()
	for _, gate := range []string{gateURL, reservedURL} {
		got := c.run(customers + "orders " + gate + " " + staffCode)
		want := fmt.Sprintf("200 %s valid accepted\n200 %s valid accepted\n200 %s valid accepted", buyer, staff, webhook)
		if got != want {
			c.t.Fatalf("through %s, the shop saw:\n%s\nwant:\n%s", gate, got, want)
		}
	}
}

// checkSignature runs the site check inside a pod, and requires this status in its line "signature".
// Other lines may fail, because the gates have no proxy here.
func (c cluster) checkSignature(status string) {
	c.t.Helper()
	said := c.run(siteCheckInPod + " 2>&1 || true")
	c.t.Log(c.find(said, `^(`+status+` +signature .*)`))
}

func TestScenarioShopKey(t *testing.T) {
	c := newCluster(t)
	c.usePHPShop()
	c.install()
	c.run(addStaffList)
	c.setGateArgs()
	giveKey := func() {
		key := c.run(c.printed("shop-key"))
		c.setShopKey("try:" + key)
		c.checkOrders("admitted", "staff", "open")
		c.setShopKey(key)
		c.checkSignature("ok")
		c.find(c.run(customers+"orders "+shopURL+" "+staffCode), `\A(403 open missing refused)$`)
	}
	giveKey()

	for _, mode := range []string{"--observe", "--off"} {
		c.setGateArgs(mode)
		c.checkOrders("off", "off", "off")
	}
	c.setGateArgs()

	c.underLoad("new gate secret", func() { c.run(c.printed("rotate-gate-secret")) }, orderLoad)
	c.checkOrders("admitted", "staff", "open")
	c.checkSignature("warn")
	giveKey()
	c.run(c.inFreshShell("", c.printed("save-gate-secret")))
	drop := "ticketing() { " + siteCheckInPod + "; }\n" + c.printed("drop-gate-secret")
	c.underLoad("old gate secret dropped", func() { c.run(c.inFreshShell("", drop)) }, orderLoad)
	c.checkOrders("admitted", "staff", "open")

	c.prepareLocalBackup()
	c.run(c.printed("backup-file"))
	c.loseNamespace()
	c.run(c.inFreshShell("backup=backup.tgz grace=0", c.printed("recover-send")), addStaffList)
	c.setGateArgs()
	c.checkSignature("ok")
	c.run(c.printed("recover-resume"))
	c.checkOrders("admitted", "staff", "open")
}
