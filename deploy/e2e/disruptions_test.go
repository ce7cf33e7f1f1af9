package e2e

import (
	"strings"
	"testing"
)

// editManifest turns on the gates of the manifest, names its image, and lowers its requests.
const editManifest = `sed -E -e "s|REGISTRY/ticketing:VERSION|$image|" \
	-e 's|(HTTP_BIND, value:) "off"|\1 "0.0.0.0:5290"|' -e 's|replicas: 0|replicas: 2|' \
	-e 's|cpu: "[12]"|cpu: 200m|' -e 's/memory: (2Gi|3584Mi)/memory: 1Gi/' \
	<"$repository/deploy/kubernetes.yaml" >deploy/kubernetes.yaml`

func TestScenarioWithoutHelm(t *testing.T) {
	c := newCluster(t)
	c.run(editManifest, c.printed("secrets"), c.printed("apply"), c.printed("bootstrap"))
	c.await(c.printed("door"))
	c.awaitRollout()
	c.checkImages(imageName(), 5)

	c.useValues(c.printed("gates"))
	c.run(c.printed("template"), customers+"enter http://ticketing-gate-reserved:8080/")
	c.checkLock()
}

func TestScenarioRollingUpgrade(t *testing.T) {
	c := newCluster(t)
	c.install()
	next := imageName() + "-next"
	c.run("docker tag $image "+next, loadImage(next), `echo "image: {tag: ${image#*:}-next}" >>values.yaml`)
	c.underLoad("rolling upgrade", func() { c.run(c.printed("upgrade")) })
	c.checkImages(next, 7)
}

func TestScenarioLeaderDeleted(t *testing.T) {
	c := newCluster(t)
	c.install()
	c.underLoad("the leader's pod deleted", c.deleteLeader)
}

func TestScenarioAllPodsDeleted(t *testing.T) {
	c := newCluster(t)
	c.install()
	c.underLoad("all pods deleted", func() { c.run("kubectl delete" + allPods) }, "-gates-stop")
}

// Each drain starts as soon as the previous one ends, so only the budgets protect the quorum.
func TestScenarioDrain(t *testing.T) {
	c := newCluster(t)
	c.install()
	nodes := c.run("kubectl get pod -l app=ticketing -o 'jsonpath={..nodeName}'")
	c.atEnd("kubectl get nodes", "kubectl uncordon "+nodes)
	c.underLoad("three nodes drained", func() {
		for node := range strings.FieldsSeq(nodes) {
			// A drain covers all namespaces, so a label confines it to this test's pods.
			c.run("kubectl cordon "+node,
				"kubectl label"+allPods+"test=$id",
				"kubectl drain --pod-selector test=$id --timeout 5m "+node,
				"kubectl uncordon "+node)
		}
	})
}

func TestScenarioLostClaim(t *testing.T) {
	c := newCluster(t)
	c.install()
	const volume = "kubectl get pvc data-ticketing-1 -o 'jsonpath={.spec.volumeName}'"
	before := c.run(volume)
	c.underLoad("one claim lost", func() { c.run(c.printed("replace-volume")) })
	if c.run(volume) == before {
		t.Error("the member still has its volume")
	}
}
