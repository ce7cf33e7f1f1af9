package e2e

import (
	"fmt"
	"slices"
	"testing"
)

// prepareLocalBackup gives the operator's machine ticketingd and a forwarded port.
func (c cluster) prepareLocalBackup() {
	c.t.Helper()
	c.run(`go -C "$repository" build -o "$PWD/" ./cmd/ticketingd`)
	c.forwardAdminPort()
}

// recoverSale runs backUp under load, calls destroy, and follows the manual's recovery with these
// scripts as its step 2. The queue must survive, and a rollback must not return to the former cluster.
func (c cluster) recoverSale(backUp string, destroy func(), restore ...string) {
	c.t.Helper()
	const semaphore = "kubectl exec ticketing-0 -- /ticketing semaphore "
	var cookie string
	c.underLoad("backup", func() {
		c.await(semaphore + "pause door")
		cookie = c.run(customers + "join " + gateURL)
		c.run(backUp)
		c.await(semaphore + "resume door")
	})
	c.await(semaphore + "pause door")
	c.run(customers + "join " + gateURL) // so that a surviving volume has a waiter too
	c.run(c.printed("upgrade"))
	destroy()

	c.token += 1_000_000
	c.run(slices.Concat(
		[]string{c.printed("recover-stop")},
		restore,
		[]string{
			fmt.Sprintf("first_token=%d grace=0", c.token+1),
			c.printed("recover-start"),
			semaphore + `show door --json | grep -E '"waiting": ?[1-9]'`,
			c.printed("recover-resume"),
		})...)
	c.run(fmt.Sprintf("%s enter %s %q", customers, gateURL, cookie))

	c.underLoad("rollback after the recovery", func() {
		c.run("helm rollback ticketing 1", "kubectl delete pod ticketing-1")
	})
}

func TestScenarioRecoverFromAVolume(t *testing.T) {
	c := newCluster(t)
	c.install()
	c.recoverSale("true", func() { c.loseVolumes(0, 2) },
		c.printed("recover-stop"), // a second time, as after a failure
		"pod=ticketing-1", c.printed("inspect-volume"), c.printed("recover-volume"))
}

func TestScenarioRecoverFromAFile(t *testing.T) {
	c := newCluster(t)
	c.install()
	c.prepareLocalBackup()
	c.run(c.printed("save-gate-secret"))
	loseEverything := func() {
		c.run("helm uninstall ticketing", "kubectl wait"+allPods+"--for delete --timeout 5m", "kubectl delete secret,pvc --all")
		c.run(c.printed("secrets"), c.printed("restore-gate-secret"), c.printed("install"))
	}
	c.recoverSale(c.printed("backup-file"), loseEverything, c.printed("recover-file"))
}

func TestScenarioRecoverFromAScheduledBackup(t *testing.T) {
	c := newCluster(t)
	c.run("kubectl create -f deploy/e2e/testdata/backups.yaml")
	c.install(c.printed("backups"))
	// A run by the clock could add a backup without the waiter.
	c.run(`kubectl patch cronjob ticketing-backup --patch '{"spec": {"suspend": true}}'`)
	c.recoverSale(c.printed("backup-job"), func() { c.loseVolumes(0, 1, 2) },
		"listing=$("+c.printed("list-backups")+")",
		`backup=$(grep -o '/backups/[^ /]*\.tgz' <<<"$listing" | sort | tail -n 1)`,
		c.printed("recover-claim"))
}
