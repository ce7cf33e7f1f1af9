package operator

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestEveryMemberShowsTheLeadersRefusals(t *testing.T) {
	t.Parallel()
	members, f := startCluster(t)
	env := console{"CLUSTER": members, "ADMIN_BIND": f.Members[0].Admin, "TICKETING_ADMIN_TOKEN": "the-admin-token-of-it"}
	env.must(t, "", "semaphore set door --capacity 1 --open-at +1h", exitGood)
	env.must(t, "", "semaphore set quiet --capacity 1", exitGood)
	for range 3 {
		body := strings.NewReader(`{"semaphore":"door"}`)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+f.Members[0].HTTP+"/v1/reservations/a", body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+f.Token)
		r.Header.Set("Ticketing-Max-Wait", "1")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusTooManyRequests {
			t.Fatalf("got %s, want a refusal", response.Status)
		}
	}
	const want = "door: 3 refused with wait_too_long under this leader\n" + uncountedRefusals
	for _, n := range f.Members {
		env["ADMIN_BIND"] = n.Admin
		env.must(t, "", "status", exitGood, want)
		env.must(t, "", "top", exitGood, want)
	}
	env.must(t, "", "top --json", exitGood, `"door": 3`, "\n    \"reason\": \"\"")
	env.must(t, "", "semaphore list", exitGood, "REFUSED\n", "-     3\n", "-     -\n")
	env.must(t, "", "semaphore show door", exitGood, "3 under this leader; "+uncountedRefusals)
	console{"CLUSTER": members}.must(t, "", "status", exitGood, "MEMBER", want)
}

func TestRefusalLinesPutTheRisingFirst(t *testing.T) {
	before := map[string]uint64{"old": 900, "rising": 10, "recreated": 50}
	counts := map[string]uint64{"old": 900, "rising": 30, "recreated": 8, "new": 6, "a": 4, "b": 2}
	got := strings.ReplaceAll(refusalLines(counts, before, 2*time.Second), " refused with wait_too_long under this leader", "")
	want := "rising: 30, 10/s\nrecreated: 8, 4/s\nnew: 6, 3/s\na: 4, 2/s\nb: 2, 1/s\nmore semaphores"
	if !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to start with %q", got, want)
	}
}
