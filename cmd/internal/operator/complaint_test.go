package operator

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheAuditAnswersAComplaint(t *testing.T) {
	t.Parallel()
	s, d, auditDir := startSale(t)
	s.run("semaphore set door --capacity 0", exitGood)
	s.request(http.MethodPut, "cart", `{"keys":["seat-1"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "stranger", `{"keys":["seat-2"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "ABCD-EFGH-JKLM", `{"semaphore":"door","lease_seconds":600,"idle_seconds":600,"claim_seconds":1}`, `"waiting"`)
	s.eventually("reservation show ABCD-EFGH-JKLM", "waiting, away")
	s.run("semaphore set door --capacity 1", exitGood)
	s.request(http.MethodPut, "ABCD-EFGH-JKLM", `{"semaphore":"door","lease_seconds":600,"idle_seconds":600,"claim_seconds":1}`, `"serial"`)
	s.eventually("audit "+auditDir+" --id abcdefghjklm", "passed over as away for")
	if err := d.Stop(); err != nil {
		t.Fatal(err)
	}

	grant := regexp.MustCompile(`(?m) grant .* id (\S+)$`)
	for filters, want := range map[string]string{
		"--id cart --id abcdefghjklm":                   "cart ABCD-EFGH-JKLM",
		"--key seat-1 --key seat-2":                     "cart stranger",
		"--token 1 --token 2":                           "cart stranger",
		"--client checkout --client resale --id cart":   "cart",
		"--key seat-1 --key seat-2 --token 2 --token 3": "stranger",
	} {
		var ids []string
		for _, match := range grant.FindAllStringSubmatch(s.run("audit "+auditDir+" "+filters, exitGood), -1) {
			ids = append(ids, match[1])
		}
		if got := strings.Join(slices.Compact(ids), " "); got != want {
			t.Errorf("%s: got the grants of %q, want %q", filters, got, want)
		}
	}
	code, _, notes := s.env.ask("", "audit", auditDir, "--id", "cart", "--id", "crat", "--id", "abcdefghjklm")
	if code != exitGood || strings.Count(notes, "no event matches") != 1 || !strings.Contains(notes, "--id crat") {
		t.Errorf("got exit code %d and %q, want a note about the mistyped ID only", code, notes)
	}
	s.run("audit --json "+auditDir, exitGood, `"was_away":true,"away_s":`)
	s.run("audit --id= "+auditDir, exitUsage, "empty")
	s.run("audit --token 0 "+auditDir, exitUsage, "no token is 0")
}

func TestAllCartsAreListed(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.run("reservation list --carts", exitGood, "no reservations")
	s.run("semaphore set door --capacity 1", exitGood)
	s.join("inside", "outside")
	const carts = maxListed + 1
	for i := range carts {
		s.request(http.MethodPut, fmt.Sprint("cart-", i), fmt.Sprintf(`{"keys":["a-%d","b-%d"],"lease_seconds":600}`, i, i), `"held"`)
	}
	s.token = resaleToken
	s.request(http.MethodPut, "next", `{"keys":["a-0"],"queue":true,"idle_seconds":600}`, `"waiting"`)

	all := s.run("reservation list --carts --all", exitGood, "EXPIRES IN", "checkout cart-1000 a-1000 b-1000", "- resale next a-0")
	if rows := strings.Count(all, "\n") - 1; rows != carts+1 || strings.Contains(all, "side") {
		t.Errorf("got %d rows, want %d and none of the semaphore", rows, carts+1)
	}
	cursor := fmt.Sprint("cart.", s.show("cart-2").Serial)
	s.run("reservation list --carts --limit 2", exitGood, "cart-1 a-1", "--from "+cursor)
	s.run("reservation list --carts --limit 1 --json --from "+cursor, exitGood, `"id": "cart-2"`)
	s.run("reservation list --carts --client resale", exitGood, "KEYS waiting")
	s.run("reservation list --carts --from away", exitUsage, "cursor")
	s.run("reservation list --carts --semaphore door", exitUsage, "either")
}

func TestTheKeysOfACartStandUnderTheirHeading(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.request(http.MethodPut, "cart-59c2aacd-0215-4a64-a65a-81ea983db72a", `{"keys":["seat-1"],"lease_seconds":600}`, `"held"`)
	heading, row, _ := strings.Cut(s.run("reservation list --carts", exitGood, "KEYS", "seat-1"), "\n")
	if strings.Index(heading, "KEYS") != strings.Index(row, "seat-1") {
		t.Errorf("the columns are not aligned:\n%s\n%s", heading, row)
	}
}

func TestAdminTakesAList(t *testing.T) {
	t.Parallel()
	s, d, _ := startSale(t)
	list := " --admin 127.0.0.1:1," + d.Admin
	s.run("semaphore set door --capacity 1"+list, exitGood)
	s.run("semaphore list"+list, exitGood, "door")
	s.run("status"+list, exitUsage, "one address")
}
