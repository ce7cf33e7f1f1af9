package admin

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// endlessBackup writes until its reader has gone.
func endlessBackup(w io.Writer) error {
	for {
		if _, err := w.Write(make([]byte, 64<<10)); err != nil {
			return err
		}
	}
}

func TestAReplacedTokenLosesItsStreamsAndDownloads(t *testing.T) {
	certified := httptest.NewTLSServer(nil) // for its certificate
	defer certified.Close()
	client := certified.Client()
	client.Timeout = realtime.Hang
	for scheme, config := range map[string]*tls.Config{"http": nil, "https": {Certificates: certified.TLS.Certificates}} {
		t.Run(scheme, func(t *testing.T) {
			p, err := Listen("127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			p.Serve(&pageSource{}, Config{Token: []byte(adminToken), TLS: config, Backup: endlessBackup, Log: slog.New(slog.DiscardHandler)})
			defer p.Stop(t.Context())
			open := func(path string) io.Reader {
				request, _ := http.NewRequest(http.MethodGet, scheme+"://"+p.Addr()+path, nil)
				request.Header.Set("Authorization", "Bearer "+adminToken)
				response, err := client.Do(request)
				if err != nil || response.StatusCode != http.StatusOK {
					t.Fatalf("%s: %+v, %v", path, response, err)
				}
				t.Cleanup(func() { _ = response.Body.Close() })
				return response.Body
			}
			bodies := map[string]io.Reader{"/live": open("/live"), "/backup": open("/backup")}

			p.SetToken([]byte(adminToken))
			const moreThanIsBuffered = 32 << 20
			if _, err := io.CopyN(io.Discard, bodies["/backup"], moreThanIsBuffered); err != nil {
				t.Errorf("a reload of the same token has ended the backup: %v", err)
			}

			p.SetToken([]byte("the next admin token"))
			for path, body := range bodies {
				if _, err := io.Copy(io.Discard, body); !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("%s: got %v, want a broken response", path, err)
				}
			}
		})
	}
}

func TestARepeatedOutdatedTokenDoesNotLockOutAShortOne(t *testing.T) {
	a := newAccess([]byte("short-2027"), nil)
	status := func(token string) int {
		r, w := requestTo(http.MethodGet, "/keys", onAnotherHost), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		a.permit(w, r)
		return w.Code
	}
	for range 100 {
		if outdated, valid := status("short-2026"), status("short-2027"); outdated != http.StatusUnauthorized || valid != http.StatusOK {
			t.Fatalf("the outdated token gets %d, and the valid one %d", outdated, valid)
		}
	}
}
