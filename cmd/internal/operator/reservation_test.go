package operator

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

func TestReservationsInKeysTopStatusAndAudit(t *testing.T) {
	const token = "the-admin-token-of-it"
	auditDir := t.TempDir()
	options := daemon.Options{Bin: ticketingd, HTTP: true, Env: []string{
		"ADMIN_TOKEN=" + token, "AUDIT_DIR=" + auditDir, "DATA_DIR=" + t.TempDir(), "PERSIST=all",
	}}
	env := console{"TICKETING_ADMIN_TOKEN": token}
	whileRunning := func(do func(*daemon.Process)) {
		d, err := daemon.StartProduct(options)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Stop() }()
		env["ADMIN_BIND"] = d.Admin
		do(d)
	}
	printsOnce := func(command, want string) {
		t.Helper()
		code, out, errs := env.ask("", strings.Fields(command)...)
		if code != exitGood || strings.Count(strings.Join(strings.Fields(out), " "), want) != 1 {
			t.Errorf("%s: exit code %d, want %q once in\n%s%s", command, code, want, out, errs)
		}
	}
	whileRunning(func(d *daemon.Process) {
		printsOnce("semaphore set door --capacity 3", "state open")
		for _, id := range []string{"first", "7K3M-9QXA-B2CD"} {
			body := strings.NewReader(`{"keys":["seat"],"queue":true,"lease_seconds":600}`)
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+d.HTTP+"/v1/reservations/"+id, body)
			if err != nil {
				t.Fatal(err)
			}
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
		}
		printsOnce("keys", "first reservation seat")
		printsOnce("key seat", "holder - (reservation first)")
		printsOnce("key seat --json", `"reservation_id": "first"`)
		printsOnce("key seat", "waiters 1 1 - reservation 7K3M-9QXA-B2CD")
		printsOnce("top", "1 waiting, 0 offered, 1 held; semaphores: 1")
		printsOnce("status", "1 waiting, 0 offered, 1 held; semaphores: 1")
		printsOnce("reservation show 7k3m-9qxa-b2cd", "id 7K3M-9QXA-B2CD")
		printsOnce("reservation remove 7k3m9qxab2cd", "an operator ended it")
		printsOnce("semaphore pause door", "paused")
	})
	printsOnce("audit --id 7k3m-9qxa-b2cd "+auditDir, "removed")
	whileRunning(func(*daemon.Process) { printsOnce("semaphore close door --reason full", "closed") })
	for _, want := range []string{"set door open, capacity 3 (127.0.0.1)", "seat -, reservation ", "pause door", `reason "full"`} {
		printsOnce("audit "+auditDir, want)
	}
}
