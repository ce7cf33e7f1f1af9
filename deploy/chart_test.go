package deploy

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var rewriteManifest = flag.Bool("rewrite-manifest", false, "generate kubernetes.yaml from the chart")

const manifestHeader = `# A three-node cluster, and a waiting room that is off. docs/KUBERNETES.md has the instructions.
# Replace REGISTRY/ticketing:VERSION with the name of your image.
#
# Generated from deploy/chart by: go test ./deploy -run TestManifest -rewrite-manifest
`

const allFeatures = "--set=gate.replicas=2,gate.reserved=1,gate.configMap=files,tls.secretName=certificate,tls.peers=true," +
	"monitoring.enabled=true,networkPolicy.enabled=true,backup.claimName=backups"

// resource has the fields of Kubernetes objects that the tests read.
type resource struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Template struct{ Spec podSpec }
		Groups   any
		Ingress  []struct {
			Ports []struct{ Port int }
			From  []struct {
				Pods struct {
					Labels map[string]string `yaml:"matchLabels"`
				} `yaml:"podSelector"`
			}
		}
	}
}

type podSpec struct {
	Containers []struct {
		Args      []string
		Env       []variable
		Readiness probe `yaml:"readinessProbe"`
		Startup   probe `yaml:"startupProbe"`
		Liveness  probe `yaml:"livenessProbe"`
	}
	Volumes []struct {
		Secret struct {
			Name  string `yaml:"secretName"`
			Items []struct{ Key string }
		}
	}
}

type variable struct{ Name, Value string }

type probe struct {
	Period   int `yaml:"periodSeconds"`
	Timeout  int `yaml:"timeoutSeconds"`
	Failures int `yaml:"failureThreshold"`
}

func find(t *testing.T, manifest, kind, name string) resource {
	t.Helper()
	resources := decodeAll[resource](t, manifest)
	i := slices.IndexFunc(resources, func(r resource) bool { return r.Kind == kind && r.Metadata.Name == name })
	if i < 0 {
		t.Fatalf("there is no %s %s", kind, name)
	}
	return resources[i]
}

// tryRender runs `helm template` without a cluster, as Argo CD does.
func tryRender(t *testing.T, flags ...string) (string, error) {
	t.Helper()
	return renderChart(t, "./chart", flags...)
}

func renderChart(t *testing.T, dir string, flags ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("needs helm")
	}
	var stderr strings.Builder
	helm := exec.Command("helm", append([]string{"template", "ticketing", dir}, flags...)...)
	helm.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	helm.Stderr = &stderr
	out, err := helm.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, &stderr)
	}
	return string(out), nil
}

func render(t *testing.T, flags ...string) string {
	t.Helper()
	manifest, err := tryRender(t, flags...)
	if err != nil {
		t.Fatal(err)
	}
	return manifest
}

func TestManifestComesFromTheChart(t *testing.T) {
	// The size is that of 1.10.0, because a StatefulSet's claim template cannot change.
	manifest := render(t, "--set=image.repository=REGISTRY/ticketing,image.tag=VERSION,storage.size=1Gi",
		"--show-only=templates/cluster.yaml", "--show-only=templates/gates.yaml")
	manifest = regexp.MustCompile(`(?m)^ +(helm.sh/chart|app.kubernetes.io/(managed-by|version)): .*\n`).ReplaceAllString(manifest, "")
	want := manifestHeader + regexp.MustCompile(`(?m)\A---\n|^(# Source: .*)?\n`).ReplaceAllString(manifest, "")
	if *rewriteManifest {
		write(t, "kubernetes.yaml", want)
	}
	if string(read(t, "kubernetes.yaml")) != want {
		t.Error("kubernetes.yaml differs from the chart; run the command in its header")
	}
}

func TestChartNeverBootstrapsInASync(t *testing.T) {
	manifest := render(t, "--values=chart/values-trial.yaml", allFeatures)
	if found := regexp.MustCompile(`kind: Secret|kind: Job|helm.sh/hook`).FindString(manifest); found != "" {
		t.Errorf("a sync applies %s", found)
	}
	if render(t, "--values=chart/values-trial.yaml", allFeatures) != manifest {
		t.Error("two syncs differ")
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	for value, want := range map[string]string{
		"podLabels.app=x":          "selects its pods",
		"jobs.podLabels.app=x":     "selects its pods",
		"commonLabels.app=x":       "selects its pods",
		"image.digest=1234":        "digest",
		"fullnameOverride=Sale":    "cannot name Services",
		"affinity.zone=a":          "zone",
		"jobs.replicas=1":          "replicas",
		"members=4":                "members",
		"replicas=3":               "replicas",
		"gate.shop=shop:8345":      "shop",
		"backup.keep=0":            "keep",
		"storage.size=4":           "size",
		"tls.peers=true":           "needs tls.secretName",
		"env.FORM=auto":            "the chart controls",
		"gate.args={--rate=1/s}":   "semaphore set",
		"gate.args={-open-at,+1h}": "semaphore set",
		"env.form=auto":            "form",
		"env.TICKETING_FORM=auto":  "leave out the prefix",
		"env.DATA_DIR=/data/old":   "the chart controls",
	} {
		// Each case runs Helm. The schema refuses the first of these two, and a template the second.
		if !slow.Enabled() && value != "members=4" && value != "env.FORM=auto" {
			continue
		}
		if _, err := tryRender(t, "--set", value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", value, err, want)
		}
	}
}

func TestChartPassesValuesUnchanged(t *testing.T) {
	const title = `--title=Björk: "live" --rate # {{ 2 }}, \d`
	values := t.TempDir() + "/values.yaml"
	write(t, values, "env: {MAX_KEYS: 2000000}\ngate: {shop: '', args: ['"+title+"']}")
	manifest := render(t, "--values", values)
	env := find(t, manifest, "StatefulSet", "ticketing").Spec.Template.Spec.Containers[0].Env
	if !slices.Contains(env, variable{"MAX_KEYS", "2000000"}) {
		t.Errorf("the members have %v", env)
	}
	args := find(t, manifest, "Deployment", "ticketing-gate").Spec.Template.Spec.Containers[0].Args
	if !slices.Contains(args, title) || !slices.Contains(args, "--forward-auth") {
		t.Errorf("the gates have %q", args)
	}
}

func TestChartHasOurAlerts(t *testing.T) {
	got := find(t, render(t, allFeatures, "--namespace=sale"), "PrometheusRule", "ticketing").Spec.Groups
	const absent = "absent(ticketing_build_info)"
	rules := strings.Replace(string(read(t, "alerts.yml")), absent, "label_replace("+absent+`, "namespace", "sale", "", "")`, 1)
	want := decodeAll[map[string]any](t, rules)[0]["groups"]
	if got == nil || !reflect.DeepEqual(got, want) {
		t.Error("the chart's rules differ from alerts.yml; copy that file into the chart")
	}
}

func TestAlertsGroupAndMatchByNamespace(t *testing.T) {
	for _, clause := range regexp.MustCompile(`\b(by|on) \([^)]+\)`).FindAllString(string(read(t, "alerts.yml")), -1) {
		if !strings.Contains(clause, "namespace") {
			t.Errorf("%q drops the namespace", clause)
		}
	}
}

func TestChartWithholdsCredentials(t *testing.T) {
	manifest := render(t, allFeatures)
	if strings.Count(manifest, " containers:") != strings.Count(manifest, "automountServiceAccountToken: false") {
		t.Error("a pod gets a token of the Kubernetes API")
	}
	for _, name := range []string{"ticketing-gate", "ticketing-gate-reserved"} {
		for _, volume := range find(t, manifest, "Deployment", name).Spec.Template.Spec.Volumes {
			secret := volume.Secret
			onlyCA := len(secret.Items) == 1 && secret.Items[0].Key == "ca.crt"
			if secret.Name != "" && secret.Name != "ticketing-gate" && !onlyCA {
				t.Errorf("%s mounts %v", name, secret)
			}
		}
	}
}

func TestChartPolicyWithoutClientsAdmitsOnlyItsOwnPods(t *testing.T) {
	manifest := render(t, allFeatures, "--set=networkPolicy.clients=null")
	got := map[string][]int{}
	for _, rule := range find(t, manifest, "NetworkPolicy", "ticketing").Spec.Ingress {
		if len(rule.From) == 0 {
			t.Errorf("everyone may reach %v", rule.Ports)
		}
		for _, from := range rule.From {
			app := from.Pods.Labels["app"]
			for _, p := range rule.Ports {
				got[app] = append(got[app], p.Port)
			}
		}
	}
	want := map[string][]int{
		"ticketing":               {5225, 5280, 5290, 6225},
		"ticketing-bootstrap":     {5225, 5280, 5290, 6225},
		"ticketing-backup":        {5280},
		"ticketing-gate":          {5290},
		"ticketing-gate-reserved": {5290},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestProbesSpareABusyPod(t *testing.T) {
	for kind, name := range map[string]string{"StatefulSet": "ticketing", "Deployment": "ticketing-gate"} {
		c := find(t, string(read(t, "kubernetes.yaml")), kind, name).Spec.Template.Spec.Containers[0]
		if timeout := min(c.Readiness.Timeout, c.Liveness.Timeout); timeout < 5 {
			t.Errorf("a probe of %s gives up after %d s", name, timeout)
		}
	}
}

// 0.0.0.0 fails in an IPv6 cluster, and [::] on a kernel without IPv6.
func TestListenersNameNoIPFamily(t *testing.T) {
	for _, file := range []string{"kubernetes.yaml", "Dockerfile", "image.conf"} {
		if host := regexp.MustCompile(`0\.0\.0\.0|\[::\]`).Find(read(t, file)); host != nil {
			t.Errorf("%s listens on %s", file, host)
		}
	}
}
