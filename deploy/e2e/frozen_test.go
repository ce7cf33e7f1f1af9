package e2e

import "testing"

// freeze stops a member's process, and returns a function that resumes it. No process inside a
// container can stop its first one, so the signal comes from outside.
func (c cluster) freeze(pod string) (thaw func()) {
	c.t.Helper()
	pid := c.run(`for environment in $(grep -lszx "POD_NAMESPACE=$id" /proc/[0-9]*/environ || true); do
			process=${environment%/environ}
			if grep -qszx NODE_NAME=` + pod + ` "$environment" && grep -qsx ticketingd "$process/comm"; then
				echo "${process#/proc/}"
			fi
		done`)
	pid = c.find(pid, `\A(\d+)\z`)
	c.run("kill -STOP " + pid)
	// The liveness probe may have replaced the process by then.
	return func() { c.run(`! grep -qszx "POD_NAMESPACE=$id" /proc/` + pid + `/environ || kill -CONT ` + pid) }
}

// The gates use the Service, and their waiters may be silent until it has dropped the member.
func TestScenarioFrozenMemberBehindGates(t *testing.T) {
	c := newCluster(t)
	c.install("antiAffinity: false")
	c.underLoad("a member frozen", func() {
		thaw := c.freeze("ticketing-0")
		c.run("kubectl wait pod ticketing-0 --for condition=Ready=false --timeout 5m")
		thaw()
	})
}

// The Service has no endpoints here, so only the members' names can serve the holds. Their times
// outlast any delay of a busy machine.
func TestScenarioFrozenMemberWithHolds(t *testing.T) {
	c := newCluster(t)
	c.install("antiAffinity: false")
	addresses := c.find(c.run(c.printed("addresses")), `^ +(\S+:5290)$`)
	c.run(`kubectl patch service ticketing-http --patch '{"spec": {"selector": {"app": "none"}}}'`)

	// A client starts at its first address.
	var thaw func()
	c.besideCustomers("the first member frozen", "holds -silence 2m -addresses "+addresses, func() {
		thaw = c.freeze("ticketing-0")
	})
	thaw()
	c.checkLock()
}
