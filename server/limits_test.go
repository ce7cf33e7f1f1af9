package server

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
)

func TestRejectedReservationsAreLoggedWithTheirCause(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the log's period")
	}
	for setting, want := range map[string]string{
		"GRACE=0":  `msg="reservations rejected as busy" reason=reservations count=1 setting=MAX_RESERVATIONS` + "\n",
		"GRACE=60": `msg="reservations rejected as busy" reason=grace count=1` + "\n",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			cfg, _, err := settings.Load(nil, []string{"BIND=127.0.0.1:0", "HTTP_BIND=127.0.0.1:0", "ADMIN_BIND=", "MAX_RESERVATIONS=1", setting})
			if err != nil {
				t.Fatal(err)
			}
			log, err := os.Create(filepath.Join(t.TempDir(), "log"))
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			s, err := Start(cfg, slog.New(slog.NewTextHandler(log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Stop()
			putCartsUntilBusy(t, s.api.Addr())
			await(t, want, func() bool {
				text, _ := os.ReadFile(log.Name())
				return strings.Contains(string(text), want)
			})
		})
	}
}

func putCartsUntilBusy(t *testing.T, addr string) {
	t.Helper()
	for i := range 10 {
		url := fmt.Sprintf("http://%s/v1/reservations/cart-%d", addr, i)
		body := fmt.Sprintf(`{"keys":["seat-%d"],"queue":false}`, i)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.Close = true
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusTooManyRequests {
			return
		}
	}
	t.Fatal("no cart was rejected as busy")
}

func TestMemberReportsTheKeyLimitInEffect(t *testing.T) {
	if got := outsider(t).Numbers().MaxKeys; got != settings.LeastClusterKeys {
		t.Errorf("with MAX_KEYS=5: got %d, want %d", got, settings.LeastClusterKeys)
	}
}
