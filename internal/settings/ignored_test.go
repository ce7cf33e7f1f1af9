package settings

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	threeMembers = "127.0.0.1:5225,a:1,a:2"
	standalone   = "this node is standalone"
)

func wantOneWarning(t *testing.T, environ []string, parts ...string) {
	t.Helper()
	_, warnings := mustLoad(t, nil, environ...)
	if len(warnings) != 1 {
		t.Errorf("%q: warnings %q, want one", environ, warnings)
		return
	}
	for _, part := range parts {
		if !strings.Contains(warnings[0], part) {
			t.Errorf("%q: warning %q lacks %q", environ, warnings[0], part)
		}
	}
}

func TestEveryIgnoredUpstreamNameIsReported(t *testing.T) {
	if meant := slices.Sorted(maps.Keys(upstreamMeanings)); !slices.Equal(meant, slices.Sorted(slices.Values(upstreamNames))) {
		t.Fatalf("meanings of %q, want those of %q", meant, upstreamNames)
	}
	for name, setting := range upstreamMeanings {
		report := wantOneWarning
		if setting == "CLUSTER" {
			report = wantRefusal
		}
		upper, effect := strings.ToUpper(name), ", so "+effects[setting]+";"
		for _, variable := range []string{upper, upper[:1] + name[1:], namePrefix + upper, "ticketing_" + name} {
			report(t, []string{variable + "=1"}, variable, "write "+name, effect)
		}
		for _, variable := range []string{upper, namePrefix + upper} {
			report(t, []string{variable + "=1", "TICKETING_MAX_KEYS=10"}, variable, "use "+namePrefix+setting, effect)
		}
		report = wantRefusal
		if name == "debug_mode" || name == "cluster_heartbeat_ms" {
			report = wantOneWarning
		}
		report(t, []string{name + "=1", "TICKETING_MAX_KEYS=10"}, name, namePrefix+setting)
	}
}

func TestAnIgnoredClusterIsRefused(t *testing.T) {
	for _, variable := range []string{"CLUSTER_PEERS", "cluster_peer", "CLUSTER_NODES", "Cluster", "TICKETING_CLUSTERS",
		"TICKETINGD_CLUSTER", "TICKETING_PEERS", "INITIAL_CLUSTER"} {
		wantRefusal(t, []string{variable + "=" + threeMembers}, variable, standalone, "empty value")
		wantOneWarning(t, []string{variable + "=" + threeMembers, "CLUSTER="}, variable, standalone)
	}
	wantRefusal(t, []string{"TICKETING_CONFIG=/a.conf"}, "use --config")

	_, warnings := mustLoad(t, []string{"--cluster", threeMembers}, "CLUSTER_PEERS="+threeMembers)
	if all := strings.Join(warnings, "\n"); !strings.Contains(all, "CLUSTER_PEERS") || strings.Contains(all, standalone) {
		t.Errorf("a member warns %q, want the name but no effect", warnings)
	}
}

func TestLikelyNamesOfTLSFiles(t *testing.T) {
	for setting, variables := range map[string]string{
		"TLS_CERT":      "TLS_CERT_FILE tls_cert_path TLS_CERTFILE TLS_CERTIFICATE TLS_CRT SSL_CERT CERT_FILE",
		"TLS_KEY":       "TLS_KEY_FILE TLS_PRIVATE_KEY SSL_KEY SSL_CERTIFICATE_KEY KEY_FILE",
		"PEER_TLS_CERT": "PEER_TLS_CERT_FILE PEER_CERT_FILE CLUSTER_TLS_CERT",
		"PEER_TLS_KEY":  "PEER_TLS_KEY_FILE PEER_KEY_FILE",
		"PEER_TLS_CA":   "PEER_TLS_CA_FILE PEER_TRUSTED_CA_FILE TLS_CA TLS_CA_FILE",
	} {
		for variable := range strings.FieldsSeq(variables) {
			wantOneWarning(t, []string{variable + "=/a.pem"}, variable, "use "+setting, effects[setting])
		}
	}
}

func TestVariablesOfOtherProgramsPassInSilence(t *testing.T) {
	for variable := range strings.FieldsSeq(`SSL_CERT_FILE SSL_CERT_DIR SSLKEYLOGFILE CURL_CA_BUNDLE NODE_EXTRA_CA_CERTS KEY CERT PORT DEBUG
		CLUSTER_NAME CLUSTER_ID SERVER_NAME SERVER_HOST SERVICE_PORT DOCKER_CERT_PATH TICKETING_TLS TICKETING_PORT TICKETING_SERVICE_PORT
		POD_NAME POD_NAMESPACE POD_IP NODE_HOME NODE_ENV TICKETING_ADDR TICKETING_URL TICKETING_STREAMS TICKETING_GATE_SECRET TICKETING_FENCING_TOKEN
		TICKETING_SERVICE_HOST TICKETING_SERVICE_PORT_HTTP TICKETING_PORT_5225_TCP TICKETING_GATE_PORT_80_TCP_ADDR
		TICKETING_SLOW_TESTS TICKETING_IDLE_WAIT TICKETING_TOOLS TICKETING_PREBUILT`) {
		if _, warnings := mustLoad(t, nil, variable+"=1"); len(warnings) > 0 {
			t.Errorf("%s: %q", variable, warnings)
		}
	}
}

func TestUnknownNamesWithThePrefixAreReported(t *testing.T) {
	for variable := range strings.FieldsSeq("TICKETING_NODES TICKETING_MEMBERS TICKETING_DATA_PATH ticketing_nodes TICKETING_GATE_PORT") {
		wantOneWarning(t, []string{variable + "=1"}, variable, "is ignored")
	}
	if _, warnings := mustLoad(t, nil, "TICKETING_GATE_PORT=tcp://10.0.0.1:80", "TICKETING_NODES="); len(warnings) > 0 {
		t.Errorf("a Kubernetes Service and an empty variable: %q", warnings)
	}
}

func TestEmptyVariablesWarnOnlyIfTheyWouldMatter(t *testing.T) {
	_, warnings := mustLoad(t, nil, "CLUSTER_PEERS=", "PEERS=", "TLS_CERT_FILE=")
	if len(warnings) > 0 {
		t.Errorf("warnings %q, want none", warnings)
	}
	wantOneWarning(t, []string{"DATA_DIRR="}, "did you mean DATA_DIR?")
}

func TestAnIgnoredValueIsNeverShown(t *testing.T) {
	_, warnings := mustLoad(t, nil, "TLS_PRIVATE_KEY=hunter2")
	if len(warnings) != 1 || strings.Contains(warnings[0], "hunter2") {
		t.Errorf("warnings %q, want one without the value", warnings)
	}
}
