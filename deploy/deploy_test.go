// Package deploy holds what a server needs around it to be run: unit, package, container files, alerts, dashboard. Its tests
// hold these files to what the daemon takes, so that none of them names a setting that is gone. It has no code besides.
package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
)

// The unit is one that systemd takes.
func TestUnit(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("needs systemd-analyze")
	}
	for _, name := range []string{"ticketingd.service", "ticketing-gate.service"} {
		unit := regexp.MustCompile(`/usr/bin/ticketingd?`).ReplaceAllLiteral(read(t, name), []byte("/bin/sh")) // it must be there
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, unit, 0o644); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(analyze, "verify", "--man=no", path).CombinedOutput()
		if err != nil || strings.Contains(string(out), name) { // it also warns of other packages' units
			t.Errorf("systemd-analyze verify %s: %v\n%s", name, err, out)
		}
	}
}

// The daemon has the admin token of the unit, also from a systemd before 251, which does not know %d.
func TestUnitHandsOverTheAdminToken(t *testing.T) {
	name := regexp.MustCompile(`(?m)^LoadCredential=([a-z-]+):`).FindSubmatch(read(t, "ticketingd.service"))
	if name == nil {
		t.Fatal("ticketingd.service hands no credential over")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, string(name[1])), []byte("0123456789abcdef\n"), 0o400); err != nil {
		t.Fatal(err)
	}
	s, _, err := settings.Load(nil, []string{"CREDENTIALS_DIRECTORY=" + dir})
	if err != nil || string(s.AdminToken.Bytes()) != "0123456789abcdef" {
		t.Errorf("the daemon has the admin token %q, %v", s.AdminToken.Bytes(), err)
	}
}

// secretFiles stand for the files that containers find their secrets in.
func secretFiles(t *testing.T, text string) string {
	dir := t.TempDir()
	for _, name := range []string{"client-tokens", "peer-token", "admin-token", "client-token", "gate-secret"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("0123456789abcdef\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return regexp.MustCompile(`/(run/)?secrets/`).ReplaceAllString(text, dir+"/")
}

// check has the daemon's settings read an environment, and fails for anything that they would warn of.
func check(t *testing.T, environ []string) settings.Settings {
	t.Helper()
	s, warnings, err := settings.Load([]string{"--check-config"}, environ)
	warnings = slices.DeleteFunc(warnings, func(w string) bool {
		return strings.Contains(w, "ADMIN_BIND is not a loopback address and TLS_CERT is not set") // for probes; operators come by port-forward
	})
	if err != nil || len(warnings) > 0 {
		t.Errorf("%q: %v, warnings %q", environ, err, warnings)
	}
	known := settings.Help()
	for _, e := range environ {
		if name, _, _ := strings.Cut(e, "="); !strings.Contains(known, name) {
			t.Errorf("%s is no setting", name)
		}
	}
	return s
}

func TestPackagedSettings(t *testing.T) {
	text := strings.ReplaceAll(string(read(t, "ticketing.conf")), "/etc/ticketing/", "/secrets/")
	lines := strings.Split(secretFiles(t, text), "\n")
	load := func(keep func(string) string) settings.Settings {
		path := filepath.Join(t.TempDir(), "ticketing.conf")
		var kept []string
		for _, line := range lines {
			kept = append(kept, keep(line))
		}
		if err := os.WriteFile(path, []byte(strings.Join(kept, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		s, warnings, err := settings.Load([]string{"--config", path}, nil)
		if err != nil || len(warnings) > 0 {
			t.Errorf("ticketing.conf: %v, warnings %q", err, warnings)
		}
		return s
	}
	if s := load(func(line string) string { return line }); len(s.Clients) != 1 || s.DataDir == "" {
		t.Errorf("the packaged settings have %d client tokens and data directory %q", len(s.Clients), s.DataDir)
	}
	if s := load(strings.NewReplacer("#http_bind", "http_bind").Replace); s.HTTPBind == "" || !s.PersistAll {
		t.Error("the HTTP example does not enable the API with PERSIST=all")
	}
	example := regexp.MustCompile(`^#([a-z_]+ = )`)
	s := load(func(line string) string {
		if strings.HasPrefix(line, "#tls_") {
			return ""
		}
		return example.ReplaceAllString(line, "$1")
	})
	if !s.Clustered() {
		t.Error("with its examples the file makes no cluster")
	}
}

// Without a registry in its name Docker Hub would be asked, where the image is not; without a version an update would
// bring nothing new.
func TestImageName(t *testing.T) {
	text := string(read(t, "kubernetes.yaml"))
	image := regexp.MustCompile(`(?m)^ +image: (.*)\n +imagePullPolicy: IfNotPresent$`).FindStringSubmatch(text)
	if image == nil || !regexp.MustCompile(`^\S+/ticketing:\S+$`).MatchString(image[1]) || strings.Count(text, image[1]) != 1+strings.Count(text, " image: ") {
		t.Errorf("kubernetes.yaml: image %q, want one of a registry with its version, which the header tells to replace", image)
	}
}

// keepsAuditLog reports whether a container writes its audit log to the volume at /data, and cannot fill that with it.
func keepsAuditLog(s *settings.Settings) bool {
	return strings.HasPrefix(s.AuditDir, "/data/") && s.AuditMaxBytes > 0
}

func TestContainerSettings(t *testing.T) {
	text := secretFiles(t, string(read(t, "kubernetes.yaml")))
	pairs := regexp.MustCompile(`(?m)^ +- \{name: ([A-Z_]+), value: "?([^"}]*)"?\}`).FindAllStringSubmatch(text, -1)
	for _, pod := range []string{"ticketing-0", "ticketing-1", "ticketing-2"} {
		environ := []string{"NODE_NAME=" + pod, "DATA_DIR=" + onlyMatch(t, "kubernetes.yaml", `^  DATA_DIR: (.*)`)}
		defined := []string{"$(NODE_NAME)", pod, "$(POD_NAMESPACE)", "shop"}
		for _, p := range pairs {
			value := strings.NewReplacer(defined...).Replace(p[2])
			if defined = append(defined, "$("+p[1]+")", value); !strings.HasPrefix(p[1], "POD_") && p[1] != "GOMEMLIMIT" && p[1] != "TMPDIR" {
				environ = append(environ, p[1]+"="+value)
			}
		}
		if s := check(t, environ); !s.Clustered() || s.FormAuto {
			t.Errorf("kubernetes.yaml: %s is no member of a cluster that waits for its bootstrap", pod)
		} else if !keepsAuditLog(&s) {
			t.Errorf("kubernetes.yaml: %s keeps no bounded audit log on its volume", pod)
		} else if want := pod + ".ticketing.shop.svc.cluster.local:5225"; s.Advertise != want {
			t.Errorf("kubernetes.yaml: advertises %s, want %s", s.Advertise, want)
		}
	}

	text = secretFiles(t, string(read(t, "compose.yaml")))
	text = regexp.MustCompile(`\$\{[A-Z_]+:-([^}]*)\}`).ReplaceAllString(text, "$1") // as it is where the environment names none
	var shared []string
	for _, p := range regexp.MustCompile(`(?m)^    ([A-Z_]+): "?([^"\n]*)"?$`).FindAllStringSubmatch(text, -1) {
		shared = append(shared, p[1]+"="+p[2])
	}
	services := regexp.MustCompile(`environment: \{<<: \*settings, (.*)\}`).FindAllStringSubmatch(text, -1)
	if len(services) != 3 {
		t.Fatalf("compose.yaml: %d services, want 3", len(services))
	}
	for i, service := range services {
		environ := append([]string{}, shared...)
		for _, p := range regexp.MustCompile(`([A-Z_]+): "?([^",]*)"?`).FindAllStringSubmatch(service[1], -1) {
			environ = append(environ, p[1]+"="+p[2])
		}
		if s := check(t, environ); s.Slot != i || !s.FormAuto {
			t.Errorf("compose.yaml: service %d has slot %d", i, s.Slot)
		} else if !keepsAuditLog(&s) {
			t.Errorf("compose.yaml: service %d keeps no bounded audit log on its volume", i)
		}
	}

	for _, name := range []string{"CLIENT_TOKENS", "TICKETING_CLIENT_TOKENS"} {
		s, _, err := settings.Load([]string{"--config", "image.conf"}, []string{name + "=0123456789abcdef"})
		if err != nil || s.Bind != ":5225" || len(s.Clients) != 1 {
			t.Errorf("the image with %s: %v, bind %s, %d client tokens", name, err, s.Bind, len(s.Clients))
		}
	}
}
