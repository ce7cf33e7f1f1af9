package operator

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// A frozen member would apply a change when it resumes, so it must not be sent one that another member applies.
func TestSilentMemberIsPassedOver(t *testing.T) {
	for name, scheme := range map[string]string{"address": "", "URL": "http://"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var changes atomic.Int32
			serve := func(respond http.HandlerFunc) *net.TCPAddr {
				node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.Method != http.MethodGet {
						changes.Add(1)
					}
					respond(w, r)
				}))
				t.Cleanup(node.Close)
				return node.Listener.Addr().(*net.TCPAddr)
			}
			frozen := serve(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
			healthy := serve(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, `{"name":"door","state":"paused"}`)
			})
			env := console{
				"ADMIN_BIND": scheme + frozen.String(),
				"CLUSTER":    fmt.Sprint("127.0.0.1:", healthy.Port-adminPortOffset),
			}
			env.must(t, "", "semaphore pause door", exitGood, "paused")
			if n := changes.Load(); n != 1 {
				t.Errorf("the change was sent %d times", n)
			}
		})
	}
}
