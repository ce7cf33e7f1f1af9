package e2e

import (
	"fmt"
	"strings"
	"testing"
)

var loadReleasedImage sharedStep

// withEachHelm runs a test with Helm 3 and with Helm 4, which apply changes in different ways.
func withEachHelm(t *testing.T, test func(cluster)) {
	t.Helper()
	t.Run("helm3", func(t *testing.T) {
		named(t, "TICKETING_TEST_HELM3")
		c := newCluster(t)
		c.run(`ln -s "$TICKETING_TEST_HELM3" helm`, "helm version --short | grep ^v3")
		test(c)
	})
	t.Run("helm4", func(t *testing.T) { test(newCluster(t)) })
}

func (c cluster) checkHelmTest() {
	c.t.Helper()
	c.find(c.run("helm test ticketing --logs"), `token": ?"?(\d+)`)
}

// latestRelease returns the last commit that scripts/compat lists.
func (s *shell) latestRelease() string {
	s.t.Helper()
	return s.find(s.run(`cat "$repository/scripts/compat"`), `^releases=\(.* (\w+)\)`)
}

// unpackReleasedChart writes the chart of the latest release to a directory.
func (s *shell) unpackReleasedChart(dir string) {
	s.t.Helper()
	s.run(fmt.Sprintf(`git -C "$repository" archive --prefix %s/ %s:deploy/chart | tar -x`, dir, s.latestRelease()))
}

// installRelease installs a trial with the chart and the image of the latest release, and returns
// that image. Its tag names the commit, because this tree can have the release's version.
func (c cluster) installRelease() (image string) {
	c.t.Helper()
	commit := c.latestRelease()
	tag := "release-" + commit
	image = c.run("echo ${image%:*}:" + tag)
	build := `git -C "$repository" archive ` + commit + " | DOCKER_BUILDKIT=0 docker build -f deploy/Dockerfile -t " + image + " -"
	loadReleasedImage.run(c.shell, build, loadImage(image))
	c.unpackReleasedChart("released")
	c.run("helm package released --app-version "+tag,
		"helm install ticketing ticketing-*.tgz --values released/values-trial.yaml --set gate.replicas=1,backup.claimName=backups",
		"kubectl create -f deploy/e2e/testdata/backups.yaml")
	c.await(c.printed("door"))
	c.awaitRollout()
	return image
}

func TestScenarioUpgradeAndRollback(t *testing.T) {
	withEachHelm(t, func(c cluster) {
		releasedImage := c.installRelease()
		secrets := c.run(secretVersions)

		c.refuses("helm upgrade"+trialChart+"--set fullnameOverride=other", "its name cannot change")
		c.underLoad("upgrade from the latest release", func() {
			if notes := c.run("helm upgrade ticketing deploy/chart --reuse-values"); strings.Contains(notes, "has not bootstrapped") {
				c.t.Errorf("an upgrade prints:\n%s", notes)
			}
		})
		c.checkImages(imageName(), 4)
		c.checkSecrets(secrets)
		c.checkHelmTest()

		c.underLoad("rollback to the latest release", func() { c.run("helm rollback ticketing") })
		c.checkImages(releasedImage, 4)
		c.checkSecrets(secrets)
		c.checkHelmTest()
	})
}

func TestScenarioAliasKeepsItsName(t *testing.T) {
	const addAlias = `echo '- {name: ticketing, version: "*", alias: %s}' >>shop/Chart.yaml`
	const rename = "helm upgrade shop ./shop --set rock.fullnameOverride=rock"
	c := newCluster(t)
	c.unpackReleasedChart("shop/charts/ticketing")
	c.write("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies:\n")
	c.run("kubectl create quota hold --hard pods=0", fmt.Sprintf(addAlias, "rock"), "helm install shop ./shop",
		"rm -r shop/charts/ticketing", "cp -R deploy/chart shop/charts/ticketing")
	c.refuses(rename, "its name cannot change")
	c.run("helm upgrade shop ./shop")
	c.refuses(rename, "its name cannot change")
	c.run(fmt.Sprintf(addAlias, "jazz"), "helm upgrade shop ./shop --set jazz.fullnameOverride=jazz", "kubectl get statefulset shop-ticketing jazz")
}

// Without metrics, an autoscaler still enforces its minimum.
func TestScenarioAutoscaledGates(t *testing.T) {
	const hasThree = `test "$(kubectl get deployment ticketing-gate -o 'jsonpath={.spec.replicas}')" = 3`
	const generation = "kubectl get deployment ticketing-gate -o 'jsonpath={.metadata.generation}'"
	withEachHelm(t, func(c cluster) {
		keepsGates := func(operations ...string) {
			c.await(hasThree)
			before := c.run(generation)
			c.run(operations...)
			if c.run(generation) != before {
				c.t.Errorf("%q has changed the gates", operations)
			}
		}
		c.run("helm install"+trialChart+"--set gate.replicas=1", "kubectl autoscale deployment ticketing-gate --min 3 --max 3")
		keepsGates("helm upgrade" + trialChart + "--set gate.replicas=1")
		c.run("helm template" + trialChart + "--dry-run=server --set gate.replicas=7 | grep '^  replicas: 7'")
		c.run("helm upgrade" + trialChart + "--set gate.replicas=null")
		keepsGates("helm upgrade"+trialChart+"--set gate.replicas=null", "helm upgrade ticketing deploy/chart --reuse-values", "helm rollback ticketing")
		c.checkHelmTest()
	})
}

func TestScenarioPlatformValues(t *testing.T) {
	const release = trialChart + "--values deploy/e2e/testdata/platform.yaml --set priorityClassName=$id "
	c := newCluster(t)
	c.atEnd("kubectl describe quota", "kubectl delete priorityclass $id")
	c.run("kubectl create priorityclass $id --value 1", "kubectl create quota cores --hard limits.cpu=100",
		"kubectl create -f deploy/e2e/testdata/backups.yaml", "helm install"+release)
	c.await(c.printed("door"))
	c.run(customers+"enter "+gateURL, c.printed("backup-job"), "kubectl scale deployment ticketing-archive --replicas 1")
	c.awaitRollout()
	c.run("kubectl exec deployment/ticketing-archive -- /ticketingd recover /backups | grep -F .tgz")
	c.refuses("helm upgrade"+release+"--set nameOverride=other", "its name cannot change")

	c.checkHelmTest()
	c.run(`kubectl patch secret ticketing-gate --patch '{"stringData": {"client-token": "` + exampleToken + `"}}'`)
	c.await("! helm test ticketing && kubectl logs ticketing-test | grep authentication")
}

// The nodes exist only for the scheduler. Most of them, and the largest, are in one zone.
func TestScenarioMembersPreferDifferentZones(t *testing.T) {
	c := newCluster(t)
	c.atEnd("kubectl get nodes", "kubectl delete node -l test=$id")
	c.run(`for node in a-64 a-65 a-66 b-4 c-4; do
			sed "s/TEST/$id/g; s/ZONE/${node%-*}/g; s/SIZE/${node#*-}/g" deploy/e2e/testdata/node.yaml | kubectl create -f -
		done`,
		// Without claims, the pods do not depend on the cluster's storage. The chart refuses an extra volume named data.
		`helm template ticketing deploy/chart --show-only templates/cluster.yaml \
			--set "nodeSelector.test=$id,tolerations[0].operator=Exists,extraVolumes[0].name=unclaimed" |
			sed '/volumeClaimTemplates:/,/storage:/d; s/unclaimed/data/' | kubectl create -f -`)
	c.await("kubectl wait pod ticketing-{0,1,2} --for condition=PodScheduled")
	nodes := c.run("kubectl get pod -l app=ticketing -o 'jsonpath={..nodeName}'")
	for _, zone := range []string{"-a-", "-b-", "-c-"} {
		if !strings.Contains(nodes, zone) {
			t.Fatalf("the members are on %s", nodes)
		}
	}
}
