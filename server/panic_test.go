package server

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// panicChild is set in the process that is to end.
const panicChild = "TICKETING_TEST_PANIC_ON_A_PAGE"

// When the table stops before harm while an admin page has the turn, the process ends: net/http alone would go on.
func TestPanicOfAPageEndsTheProcess(t *testing.T) {
	if os.Getenv(panicChild) != "" {
		d := newDecider(newHost(1), locktable.Limits{MaxKeys: 1, MaxWaiters: 1, MaxTotalWaiters: 1}, 1)
		page := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			d.call(func() { panic("two holders") })
		}))
		resp, err := http.Get(page.URL)
		t.Fatalf("the process goes on: %v, %v", resp, err)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestPanicOfAPageEndsTheProcess$")
	cmd.Env = append(os.Environ(), panicChild+"=1")
	said, err := cmd.CombinedOutput()
	if err == nil || !bytes.Contains(said, []byte("panic: two holders")) || bytes.Contains(said, []byte("goes on")) {
		t.Errorf("%v, want it to end with the panic:\n%s", err, said)
	}
}
