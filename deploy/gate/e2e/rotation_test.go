package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// rotation runs the commands that GATE-DEPLOYMENT.md prints for a change of the secret, on a site that is selling.
type rotation struct {
	*keyedSale
	secretFile, staffFile string
}

func (r rotation) run(block string) (said string, err error) {
	r.t.Helper()
	script := strings.NewReplacer(
		"/etc/ticketing/gate-secret", r.secretFile,
		"/var/lib/ticketing-gate/staff.csv", r.staffFile,
		"https://tickets.example.com", "http://"+r.front,
	).Replace(printed(r.t, "GATE-DEPLOYMENT.md", "sh "+block, ""))
	shell := exec.CommandContext(r.t.Context(), "sh", "-c", `PATH="$0:$PATH"`+"\n"+script, filepath.Dir(program(r.t, buildCLI)))
	out, err := shell.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (r rotation) secrets() string { return strings.TrimSpace(readFile(r.t, r.secretFile)) }

// apply runs a block that changes the secrets, and restarts the gates with them.
func (r rotation) apply(block string) {
	r.t.Helper()
	said, err := r.run(block)
	if err != nil {
		r.t.Fatalf("%s: %v: %s", block, err, said)
	}
	r.restartGates(r.secrets())
}

func (r rotation) wantDropRefused() {
	r.t.Helper()
	before := r.secrets()
	said, err := r.run("drop-secret")
	if err == nil || !strings.Contains(said, "the old secret stays") {
		r.t.Errorf("want a refusal, got %v: %s", err, said)
	}
	gatetest.Equal(r.t, "the secrets", r.secrets(), before)
}

func TestTheOldSecretIsDroppedOnlyOnceTheNewKeyIsProved(t *testing.T) {
	lookPath(t, "openssl")
	endings := map[string]func(r rotation, newKey string){
		"the old key": func(r rotation, _ string) { r.wantDropRefused() },
		"no key to be seen": func(r rotation, _ string) {
			r.plugin.setKey(r.t, "off")
			r.wantDropRefused()
		},
		"the new key": func(r rotation, newKey string) {
			r.plugin.setKey(r.t, newKey)
			r.apply("drop-secret")
			gatetest.Equal(r.t, "the old secret is left", strings.Contains(r.secrets(), gateSecret), false)

			staff := r.stranger() // cookies of the old secret have ended with it
			staff.Visit("/")
			staff.SendCode(staffCode)
			gatetest.Equal(r.t, "an order", r.post(staff, "/order").Body, "ordered")
		},
	}
	sideBySide(t, endings, func(t *testing.T, end func(rotation, string)) {
		r := rotation{startKeyedSale(t, nginxInFront), write(t, t.TempDir(), "gate-secret", gateSecret+"\n"), writeStaff(t)}
		for _, block := range []string{"add-secret", "swap-secrets"} {
			r.apply(block)
			r.wantSales("after " + block)
		}
		newKey, err := r.run("new-key")
		check(t, err)
		end(r, newKey)
	})
}
