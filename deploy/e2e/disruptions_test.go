package e2e

import (
	"strings"
	"testing"
)

// manifestRelease is 1.10.0, the last release whose manifest did not come from the chart.
const manifestRelease = "de9a2840"

// editManifest turns on the gates of a manifest, names its image, and lowers its requests.
func editManifest(image string) string {
	return `sed -E -e "s|REGISTRY/ticketing:VERSION|` + image + `|" \
		-e 's|(HTTP_BIND, value:) "off"|\1 "0.0.0.0:5290"|' -e 's|replicas: 0|replicas: 2|' \
		-e 's|cpu: "[12]"|cpu: 200m|' -e 's/memory: (2Gi|3584Mi)/memory: 1Gi/' >deploy/kubernetes.yaml`
}

func TestScenarioUpgradeFromTheOldManifest(t *testing.T) {
	c := newCluster(t)
	c.run(`git -C "$repository" archive `+manifestRelease+` | DOCKER_BUILDKIT=1 docker build -f deploy/Dockerfile -t ticketing:old -`,
		loadImage("ticketing:old"),
		`git -C "$repository" show `+manifestRelease+`:deploy/kubernetes.yaml | `+editManifest("ticketing:old"),
		"sed -i s,/data/raft,/data/raft-recovered, deploy/kubernetes.yaml",
		c.printed("secrets"),
		`kubectl patch secret ticketing --patch '{"data": {"metrics-token": null}}'`,
		c.printed("apply"))
	c.await("kubectl exec ticketing-0 -- /ticketing init")
	c.await(c.printed("door"))
	c.awaitRollout()

	// The manual turns off keep-alive for this upgrade, because the old gates cut kept connections.
	c.underLoad("upgrade from 1.10.0", func() {
		c.run(editManifest("$image")+` <"$repository/deploy/kubernetes.yaml"`, c.printed("keep-directory"), c.printed("apply"))
	}, "-keep-alive=false")
	if images := c.run("kubectl get" + allPods + "-o 'jsonpath={..spec..image}'"); strings.Count(images, imageName()) != 5 {
		t.Errorf("the pods run %s", images)
	}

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
	if images := c.run("kubectl get" + allPods + "-o 'jsonpath={..spec..image}'"); strings.Count(images, next) != 6 {
		t.Errorf("the pods run %s", images)
	}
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
