package e2e

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

const (
	allPods   = " pod -l 'app in (ticketing,ticketing-gate,ticketing-gate-reserved)' "
	customers = "kubectl exec shop -- /customers "
	gateURL   = "http://ticketing-gate:8080/"
)

var loadImages sharedStep

// cluster is a shell whose kubectl and Helm use a new namespace, which has a shop.
type cluster struct{ *shell }

func newCluster(t *testing.T) cluster {
	t.Helper()
	kubeconfig := named(t, "TICKETING_TEST_KUBECONFIG")
	named(t, "TICKETING_TEST_LOAD_IMAGE")
	c := cluster{newDocker(t)}
	loadImages.run(c.shell, loadImage("$image "+customersImage))
	c.write("kubeconfig", c.run(fmt.Sprintf("kubectl --kubeconfig %q config view --minify --flatten", kubeconfig)))
	c.run("kubectl config set-context --current --namespace $id", "kubectl create namespace $id")
	c.atEnd(`kubectl get pods,jobs,pvc -o wide
		kubectl events --types Warning | tail -n 15
		kubectl logs -l app --prefix --tail 20 --ignore-errors`,
		"kubectl delete namespace $id --wait=false")
	c.run("kubectl label namespace $id pod-security.kubernetes.io/enforce=restricted")
	c.await("kubectl apply -f deploy/e2e/testdata/shop.yaml") // needs the namespace's service account
	c.run("kubectl wait pod shop --for condition=Ready --timeout 5m")
	// kubectl closes a WebSocket if a busy machine delays one of its pings.
	c.prelude += "export KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false KUBECTL_PORT_FORWARD_WEBSOCKETS=false\n"
	c.prelude += c.printed("functions")
	return c
}

func loadImage(names string) string {
	return `docker save --output images.tar ` + names + ` && $TICKETING_TEST_LOAD_IMAGE "$PWD/images.tar"`
}

// useValues writes the operator's values.yaml, and makes Helm lower the requests of the pods.
func (c cluster) useValues(values ...string) {
	c.t.Helper()
	c.write("values.yaml", strings.Join(values, "\n"))
	c.prelude += `helm() { command helm "${@/#values.yaml/values.yaml,deploy/e2e/testdata/small.yaml}"; }` + "\n"
}

// install follows the manual's installation, with its gates and further values.
func (c cluster) install(values ...string) {
	c.t.Helper()
	c.useValues(append(values, c.printed("gates"))...)
	c.run(c.printed("secrets"), c.printed("install"), c.printed("bootstrap"))
	c.await(c.printed("door"))
	c.awaitRollout()
}

// awaitRollout returns once all members and gates are current and ready, and no old pod is left.
func (c cluster) awaitRollout() {
	c.t.Helper()
	c.run("kubectl rollout status statefulset,deployment --timeout 10m")
	c.await(`test -z "$(kubectl get` + allPods + `-o 'jsonpath={..deletionTimestamp}')"
		kubectl wait` + allPods + `--for condition=Ready`)
}

// checkImages requires this number of members and gates, all with one image.
func (c cluster) checkImages(image string, pods int) {
	c.t.Helper()
	images := strings.Fields(c.run("kubectl get" + allPods + "-o 'jsonpath={..spec..image}'"))
	if !slices.Equal(images, slices.Repeat([]string{image}, pods)) {
		c.t.Errorf("the pods run %q, want %d with %s", images, pods, image)
	}
}

// checkLock takes a lock, whose token must exceed that of the last call.
func (c cluster) checkLock() {
	c.t.Helper()
	c.checkGrant("get_secret ticketing-gate client-token | kubectl exec -i ticketing-0 -- " +
		"/ticketing lock --client-token-file /dev/stdin --servers " + c.addresses())
}

func (c cluster) addresses() string {
	c.t.Helper()
	members := c.run("kubectl get statefulset ticketing -o 'jsonpath={.spec.replicas}'")
	return c.run(`seq -s , -f "ticketing-%g.ticketing.$id.svc.cluster.local:5225" 0 $((` + members + ` - 1))`)
}

func (c cluster) deleteLeader() {
	c.t.Helper()
	line := c.await("kubectl exec ticketing-0 -- /ticketing members | grep -E 'voter +yes'")
	c.run("kubectl delete pod " + c.find(line, `(ticketing-\d)`))
}

// loseVolumes restarts all three members, and gives empty volumes to those whose slots are named.
func (c cluster) loseVolumes(slots ...int) {
	c.t.Helper()
	c.run("kubectl scale statefulset ticketing --replicas 0", "kubectl wait pod -l app=ticketing --for delete --timeout 5m")
	for _, slot := range slots {
		c.run(fmt.Sprint("kubectl delete pvc data-ticketing-", slot))
	}
	c.run("kubectl scale statefulset ticketing --replicas 3")
	c.awaitRunning()
}

func (c cluster) awaitRunning() {
	c.t.Helper()
	c.await("kubectl wait pod ticketing-{0,1,2} --for 'jsonpath={.status.phase}=Running'")
}

// underLoad runs a disruption beside `customers load` with these flags, until the pods have
// settled. It logs the longest pause of grants, and fails if the customers saw anything wrong.
func (c cluster) underLoad(name string, disrupt func(), flags ...string) {
	c.t.Helper()
	c.checkLock()
	arguments := fmt.Sprintf("load -members %s -above %d %s", c.addresses(), c.token, strings.Join(flags, " "))
	c.besideCustomers(name, arguments, func() {
		disrupt()
		c.awaitRollout()
	})
	c.checkLock()
}

// besideCustomers runs a disruption once `customers` with these arguments reports that it is
// running, and fails if that command does.
func (c cluster) besideCustomers(name, arguments string, disrupt func()) {
	c.t.Helper()
	load := c.command(c.t.Context(), "exec kubectl exec -i shop -- /customers "+arguments+" 2>&1")
	stdin, err := load.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	stdout, err := load.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := load.Start(); err != nil {
		c.t.Fatal(err)
	}
	fmt.Fprintln(stdin, c.run("get_secret ticketing-gate client-token"))
	output := bufio.NewReader(stdout)
	if line, _ := output.ReadString('\n'); line != "running\n" {
		c.t.Fatalf("%s: the load has not started: %s", name, line)
	}

	disrupt()

	_ = stdin.Close()
	report, _ := io.ReadAll(output)
	c.t.Logf("%s:\n%s", name, report)
	if err := load.Wait(); err != nil {
		c.t.Fatalf("%s: %v", name, err)
	}
}
