package e2e

import (
	"fmt"
	"testing"
)

const semaphore = "kubectl exec ticketing-0 -- /ticketing semaphore "

// prepareLocalBackup gives the operator's machine ticketingd and a forwarded port.
func (c cluster) prepareLocalBackup() {
	c.t.Helper()
	c.run(`go -C "$repository" build -o "$PWD/" ./cmd/ticketingd`)
	c.forwardAdminPort()
}

// inFreshShell returns a command that runs a block with these variables, and without the test's
// options and functions.
func (s *shell) inFreshShell(variables, block string) string {
	s.t.Helper()
	s.write("block.sh", block)
	return fmt.Sprintf("%s bash %q", variables, s.dir+"/block.sh")
}

// fetch runs a block of the recovery's first step, and returns the variable that it prints.
func (c cluster) fetch(variables, block string) string {
	c.t.Helper()
	return c.find(c.run(c.inFreshShell(variables, block)), `^(backup=.*)`)
}

// keepsClaims checks that a block refuses for a reason, and deletes no claim.
func (c cluster) keepsClaims(variables, block, reason string) {
	c.t.Helper()
	const claims = "kubectl get pvc -o 'jsonpath={..uid}{..deletionTimestamp}'"
	before := c.run(claims)
	c.refuses(c.inFreshShell(variables, block), reason)
	if after := c.run(claims); after != before {
		c.t.Fatalf("the claims were %s, and are %s", before, after)
	}
}

// recoverSale runs backUp under load. loseAndFetch then destroys the cluster, takes the manual's
// first step, and returns the variables for the others. The queue must survive, tokens must rise,
// and a rollback must not return to the former cluster.
func (c cluster) recoverSale(backUp string, loseAndFetch func() string) {
	c.t.Helper()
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
	variables := loseAndFetch()

	c.run(variables, `head -c 500 "$backup" >cut.tgz`)
	c.keepsClaims("backup=cut.tgz", c.printed("recover-empty"), "the file is incomplete")
	c.run(c.inFreshShell(variables, c.printed("recover-empty")))
	for range 2 { // as after a lost connection
		c.run(c.inFreshShell(variables+" grace=0", c.printed("recover-send")))
	}
	c.keepsClaims(variables, c.printed("recover-empty"), "a member is ready")
	c.await(semaphore + `show door --json | grep -E '"waiting": ?[1-9]'`)
	c.run(c.inFreshShell("", c.printed("recover-resume")))
	c.run(fmt.Sprintf("%s enter %s %q", customers, gateURL, cookie))
	c.fetch("pod=ticketing-0", c.printed("recover-volume"))

	c.underLoad("rollback after the recovery", func() {
		c.run("helm rollback ticketing 1", "kubectl delete pod ticketing-1")
	})
}

// The members have the directory and the ConfigMap that the recovery of 1.11.0 leaves.
func TestScenarioRecoverFromAVolume(t *testing.T) {
	c := newCluster(t)
	c.run("kubectl create configmap ticketing-recovered --from-literal DATA_DIR=/data/raft-20270301T090000")
	c.install()
	c.recoverSale("true", func() string {
		c.loseVolumes(0, 2)
		c.refuses(c.inFreshShell("pod=ticketing-0", c.printed("recover-volume")), "no state to recover")
		return c.fetch("pod=ticketing-1", c.printed("recover-volume"))
	})
	c.run(`test "$(ls deleted-*)" = "$(ls deleted-ticketing-1-*)"`,
		"cat deleted-* | kubectl exec -i ticketing-0 -- /ticketingd recover --strict -")
}

// This scenario meets each refusal of step 2, and takes the printed way past it. Its first recovery
// uses the wrong file.
func TestScenarioRecoverAfterMistakes(t *testing.T) {
	const template = `kubectl patch statefulset ticketing --patch '{"spec": {"template": {"spec": %s}}}'`
	const setting = "kubectl set env statefulset ticketing "
	c := newCluster(t)
	c.install()
	c.checkLock()
	saveWith := func(waiters int) string {
		c.await(fmt.Sprintf("kubectl exec ticketing-1 -- /ticketingd backup - | "+
			"kubectl exec -i ticketing-1 -- /ticketingd recover - | grep -E '^waiters: +%d kept'", waiters))
		return c.fetch("pod=ticketing-1", c.printed("recover-volume"))
	}
	send := func(backup string, waiters int) {
		c.run(c.inFreshShell(backup+" grace=0", c.printed("recover-send")))
		c.await(semaphore + fmt.Sprintf(`show door --json | grep -E '"waiting": ?%d'`, waiters))
		c.checkLock()
	}
	c.await(semaphore + "pause door")
	c.run(customers + "join " + gateURL)
	c.run(saveWith(1), `mv "$backup" old.tgz`)
	const wrong = "backup=old.tgz"
	cookie := c.run(customers + "join " + gateURL)
	saveWith(2)
	empty, again := c.printed("recover-empty"), c.printed("recover-again")

	// From here on, a change of the template reaches only the pods that the test deletes.
	c.run(`kubectl patch statefulset ticketing --patch '{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}}}'`)
	c.run(fmt.Sprintf(template, `{"readinessGates": [{"conditionType": "never"}]}`))
	c.loseVolumes()
	c.keepsClaims(wrong, empty, "3 of 3 members have their state")

	// Member 2 is pending, member 1 crashes, and member 0 loses its volume.
	c.run(fmt.Sprintf(template, `{"readinessGates": null, "nodeSelector": {"no": "node"}}`), "kubectl delete pod ticketing-2")
	c.await("kubectl wait pod ticketing-2 --for condition=PodScheduled=false")
	c.run(fmt.Sprintf(template, `{"nodeSelector": null}`), setting+"ELECTION_MS=invalid", "kubectl delete pod ticketing-1")
	c.await("kubectl get pod ticketing-1 | grep CrashLoopBackOff")
	c.run(setting+"ELECTION_MS-", c.inFreshShell("pod=ticketing-0", c.printed("recover-discard")))
	c.await("kubectl wait pod ticketing-0 --for 'jsonpath={.status.phase}=Running'")
	c.keepsClaims(wrong, empty, "ticketing-1 ticketing-2 could not be copied")
	c.keepsClaims(wrong, again, "ticketing-1 ticketing-2 could not be copied")

	c.run(c.inFreshShell("pod=ticketing-1", c.printed("recover-rescue")))
	right := c.fetch("pod=ticketing-rescue", c.printed("recover-volume"))
	c.run(c.inFreshShell("pod=ticketing-1", c.printed("recover-discard")))
	c.await("kubectl wait pod ticketing-1 --for 'jsonpath={.status.phase}=Running'")
	c.keepsClaims(wrong, empty, "empty_members: ticketing-2 could not be copied")
	c.run(c.inFreshShell("pod=ticketing-2", c.printed("recover-discard")))
	c.awaitRunning()
	c.run(c.inFreshShell(wrong, empty))
	send(wrong, 1)

	c.keepsClaims(right, empty, "add --start-over")
	c.run(c.inFreshShell(right, again), `test "$(ls deleted-* | wc -l)" = 3`)
	send(right, 2)
	c.run(c.inFreshShell("", c.printed("recover-resume")))
	c.run(fmt.Sprintf("%s enter %s %q", customers, gateURL, cookie))
}

// loseNamespace deletes the release with its Secrets and claims, and installs it again with the saved secret of the gates.
func (c cluster) loseNamespace() {
	c.t.Helper()
	c.run("helm uninstall ticketing", "kubectl wait"+allPods+"--for delete --timeout 5m", "kubectl delete secret,pvc --all")
	c.run(c.printed("secrets"), c.inFreshShell("", c.printed("restore-gate-secret")), c.printed("install"))
	c.awaitRunning()
}

func TestScenarioRecoverFromAFile(t *testing.T) {
	c := newCluster(t)
	c.install()
	c.prepareLocalBackup()
	c.run(c.inFreshShell("", c.printed("save-gate-secret")))
	c.recoverSale(c.printed("backup-file"), func() string {
		c.loseNamespace()
		return "backup=backup.tgz"
	})
}

func TestScenarioRecoverFromAScheduledBackup(t *testing.T) {
	c := newCluster(t)
	c.run("kubectl create -f deploy/e2e/testdata/backups.yaml")
	c.install(c.printed("backups"))
	// A run by the clock could add a backup without the waiter.
	c.run(`kubectl patch cronjob ticketing-backup --patch '{"spec": {"suspend": true}}'`)
	c.recoverSale(c.printed("backup-job"), func() string {
		c.loseVolumes(0, 1, 2)
		return c.fetch("", c.printed("recover-claim"))
	})
	c.run(c.printed("backup-job"))
}
