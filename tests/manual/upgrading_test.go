package manual_test

import (
	"strings"
	"testing"
)

// damagedAudit writes the files that 1.16.0 left if it restarted after a rotation among releases.
const damagedAudit = `
grant() { echo '{"event":"grant","token":'$1',"keys":["seat-'$1'"]}'; }
release() { echo '{"event":"release","token":'$1',"next":3,"keys":["seat-'$1'"]}'; }
{ echo '{"event":"begin","domain":"d"}'; grant 1; grant 2; release 1; } >audit-1.jsonl
{ echo '{"event":"begin","domain":"d","next":3}'; release 2; release 1; release 2; grant 3; } >audit-2.jsonl
`

func TestVerifyingACopyOfADamagedAuditLog(t *testing.T) {
	start := installedPrograms(t)
	verify := namedBlock(t, "../CHANGELOG.md", "verify-copy")
	out := bash(t, isolated, start+damagedAudit+"verify_copy() {\n"+verify+`}
printf '{"event":"gra' >>audit-1.jsonl
verify_copy
if ticketing audit .; then exit 1; fi
grant 3 >>audit-2.jsonl
if verify_copy; then exit 1; fi`)
	for _, want := range []string{"3 grants and 2 ends in 2 files", "token 2 is in audit-2.jsonl twice", "token 3 is in "} {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in:\n%s", want, out)
		}
	}
}
