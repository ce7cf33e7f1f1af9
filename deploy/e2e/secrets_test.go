package e2e

import (
	"strings"
	"testing"
)

// forwardAdminPort makes the first member's admin port available at 127.0.0.1:5280.
func (c cluster) forwardAdminPort() {
	c.t.Helper()
	forward := c.command(c.t.Context(), "exec kubectl port-forward ticketing-0 5280 >forward.log")
	if err := forward.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = forward.Wait() }) // the end of the test's context kills it
	c.await("grep 127.0.0.1:5280 forward.log")
}

// askAdmin returns a command that requests a path at the forwarded port. Under a name other than
// localhost, the member requires a token as it does from another pod.
func askAdmin(path, token string) string {
	return `curl -fsS --noproxy '*' -H 'Host: member' -H "Authorization: Bearer ` + token + `" http://127.0.0.1:5280` + path
}

func TestScenarioRotation(t *testing.T) {
	c := newCluster(t)
	const kinds = " -f deploy/e2e/testdata/monitors.yaml "
	c.run("kubectl get" + kinds + "|| kubectl create" + kinds)
	c.await("kubectl wait" + kinds + "--for condition=Established")
	c.install(c.printed("monitoring"))
	c.run("for key in admin-token metrics-token client-tokens; do get_secret ticketing $key >old-$key; done")

	c.underLoad("new tokens", func() {
		c.run(c.printed("rotate-tokens"), c.printed("add-client-token"))
		c.deleteLeader() // its successor knows only the new peer token
	})
	c.underLoad("old client token removed", func() { c.run(c.printed("remove-client-token")) })

	c.forwardAdminPort()
	c.run(askAdmin("/status", "$(get_secret ticketing admin-token)"))
	c.run(askAdmin("/metrics", "$(get_secret ticketing metrics-token)"))
	c.refuses(askAdmin("/status", "$(get_secret ticketing metrics-token)"), "error: 40")
	c.refuses(askAdmin("/status", "$(cat old-admin-token)"), "error: 401")
	c.refuses(askAdmin("/metrics", "$(cat old-metrics-token)"), "error: 401")
	c.refuses("kubectl exec -i ticketing-0 -- /ticketing lock a --client-token-file /dev/stdin -- /ticketing <old-client-tokens", "authentication failed")
}

func TestScenarioTLS(t *testing.T) {
	c := newCluster(t)
	const names = "DNS:ticketing-http,DNS:*.ticketing.$id.svc.cluster.local"
	c.newCertificate("old", names)
	c.newCertificate("new", names)
	c.run("cp old/* .", c.printed("certificate"), "kubectl create -f deploy/e2e/testdata/backups.yaml")
	c.install(c.printed("tls"), c.printed("backups"))

	c.underLoad("new CA and certificate", func() {
		for _, change := range []string{"cat new/ca.crt >>ca.crt", "cp new/tls.* .", "cp new/ca.crt ."} {
			c.run(change, c.printed("certificate"), "deliver")
		}
		// Only new connections verify the new certificate.
		c.run("kubectl rollout restart statefulset ticketing")
	}, `-roots "$(cat old/ca.crt new/ca.crt)"`)

	c.await("kubectl exec ticketing-0 -- /ticketing status")
	c.run(c.printed("backup-job"))
	c.prepareLocalBackup()
	c.run(`export TICKETING_TLS=ca.crt`,
		`ticketingd() { command ticketingd "$1" --server-name ticketing-http "${@:2}"; }`,
		strings.Replace(c.printed("backup-file"), "--from ", "--from https://", 1))
}
