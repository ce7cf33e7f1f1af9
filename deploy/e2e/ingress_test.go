package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const (
	siteURL      = "https://tickets/"
	outsideBuyer = "kubectl exec outside -c buyer -- /customers "
)

// ingressBlock returns a code block of INGRESS.md, with the test's host.
func ingressBlock(t *testing.T, name string) string {
	t.Helper()
	page, err := markdown.Read(repository + "/docs/INGRESS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range page.Blocks {
		if _, ok := block.Options[name]; ok {
			return strings.ReplaceAll(block.Code, "tickets.example.com", "tickets")
		}
	}
	t.Fatalf("INGRESS.md has no block %s", name)
	return ""
}

// routedHeaders returns headers as clients send them, and whether each is an admitted buyer's.
func routedHeaders() map[string]bool {
	waiting := strings.Repeat("x", 22) + "AAAAAAAAAA" + strings.Repeat("y", 40)
	admitted := strings.Repeat("x", 22) + "AAAZbX3kQp" + strings.Repeat("y", 40)
	headers := map[string]bool{}
	for _, form := range []string{"Cookie: ticketing_gate=%s", "Cookie: a=1; ticketing_gate_rock=%s; b=2", "Ticketing-Ticket: %s"} {
		headers[fmt.Sprintf(form, waiting)] = false
		headers[fmt.Sprintf(form, admitted)] = true
	}
	return headers
}

// Traefik looks for an expression within a header, but Envoy compares it with all of the header.
func TestRouteMatchesWholeHeaders(t *testing.T) {
	for header, want := range routedHeaders() {
		name, value, _ := strings.Cut(header, ": ")
		rule := regexp.MustCompile(`name: ` + name + `, .* value: '(.*)'`).FindStringSubmatch(ingressBlock(t, "route"))
		if rule == nil {
			t.Fatalf("the route ignores %s", name)
		}
		if got := regexp.MustCompile("^(?:" + rule[1] + ")$").MatchString(value); got != want {
			t.Errorf("%s: matches is %v, want %v", header, got, want)
		}
	}
}

// defineGatewayKinds installs stand-ins for the kinds of the Gateway API that Traefik watches.
func (c cluster) defineGatewayKinds() {
	c.t.Helper()
	for _, kind := range []struct{ name, plural, scope string }{
		{"GatewayClass", "gatewayclasses", "Cluster"},
		{"Gateway", "gateways", "Namespaced"},
		{"HTTPRoute", "httproutes", "Namespaced"},
		{"GRPCRoute", "grpcroutes", "Namespaced"},
		{"TLSRoute", "tlsroutes", "Namespaced"},
		{"ReferenceGrant", "referencegrants", "Namespaced"},
		{"BackendTLSPolicy", "backendtlspolicies", "Namespaced"},
	} {
		script := fmt.Sprintf("s/KIND/%s/; s/PLURAL/%s/; s/SCOPE/%s/", kind.name, kind.plural, kind.scope)
		c.run("sed '" + script + "' deploy/e2e/testdata/gateway-kind.yaml | kubectl apply -f -")
	}
}

func (c cluster) startTraefik() {
	c.t.Helper()
	c.newCertificate("site", "DNS:tickets")
	c.defineGatewayKinds()
	c.run(
		`for kind in IngressRoute{,TCP,UDP} Middleware{,TCP} ServersTransport{,TCP} TLS{Option,Store} TraefikService; do
			sed "s/KIND/$kind/; s/PLURAL/${kind,,}s/" deploy/e2e/testdata/traefik-kind.yaml
		done | kubectl apply -f -`,
		`loader=$(find /lib/ /lib64/ -maxdepth 1 -name 'ld-linux*' || true)`,
		`tar -ch $loader -C "${TICKETING_TEST_TRAEFIK%/*}" traefik | docker import - ticketing-traefik:test`,
		loadImage("ticketing-traefik:test"),
		"kubectl create secret generic tickets-tls --from-file site",
		`sed "s|NAMESPACE|$id|; s|IMAGE|$image|" deploy/e2e/testdata/traefik.yaml >traefik.yaml`)
	c.atEnd("kubectl logs traefik --tail 20", "kubectl delete -f traefik.yaml --ignore-not-found --wait=false")
	c.await("kubectl apply -f traefik.yaml")
	c.run("kubectl wait pod traefik outside --for condition=Ready --timeout 5m")
}

// checkSite lets a buyer enter through Traefik. Then `ticketing gate check` must pass. It may warn
// only that the shop has no key, and of long polls, for which a busy machine leaves it no time.
func (c cluster) checkSite() {
	c.t.Helper()
	c.run(outsideBuyer + "enter " + siteURL)
	report := c.run("address=$(kubectl get pod outside -o 'jsonpath={.status.podIP}')",
		"kubectl exec outside -c operator -- /ticketing gate check "+siteURL+
			" --address $address --ca /tls/ca.crt --code-file /staff/staff.csv")
	c.t.Log(report)
	for line := range strings.Lines(report) {
		isExpected := strings.Contains(line, "shows no key") || strings.Contains(line, "long-poll")
		if strings.HasPrefix(line, "warn") && !isExpected {
			c.t.Error(line)
		}
	}
}

// reachesReserved sends a request, and reads in Traefik's log whether it went to a reserved gate.
func (c cluster) reachesReserved(path, header string) bool {
	c.t.Helper()
	c.run(fmt.Sprintf("%s get %s%s %q", outsideBuyer, siteURL, path, header))
	address := c.find(c.await("kubectl logs traefik | grep -F 'GET /"+path+" '"), `"http://([\d.]+):8080"`)
	return strings.Contains(c.run("kubectl get pod -o name --field-selector status.podIP="+address), "reserved")
}

func TestScenarioIngress(t *testing.T) {
	named(t, "TICKETING_TEST_TRAEFIK")
	c := newCluster(t)
	c.run("kubectl create configmap staff --from-file staff.csv=<(openssl rand -hex 16)")
	c.startTraefik()
	c.write("values.yaml", strings.Replace(ingressBlock(t, "proxies"), "]", ", --staff=/config/staff.csv]", 1))
	c.write("ingress.yaml", strings.ReplaceAll(ingressBlock(t, "ingress"), "NAMESPACE", c.id))
	c.write("route.yaml", ingressBlock(t, "route"))
	const release = trialChart + "--values values.yaml --set gate.replicas=2,gate.reserved=2,gate.configMap=staff "

	c.run("helm install" + release + "--set-file 'extraObjects[0]=ingress.yaml'")
	c.await(c.printed("door"))
	c.awaitRollout()
	c.checkSite()

	c.run("helm upgrade"+release, "kubectl apply -f route.yaml")
	c.await(outsideBuyer + "enter " + siteURL + "; kubectl logs traefik --tail 1 | grep @kubernetesgateway")
	c.checkSite()
	if !c.reachesReserved("webhook", "Accept: */*") {
		t.Error("a webhook goes to the crowd's gates")
	}
	page := 0
	for header, want := range routedHeaders() {
		page++
		if got := c.reachesReserved(fmt.Sprint("page-", page), header); got != want {
			t.Errorf("%s: reserved is %v, want %v", header, got, want)
		}
	}
}
