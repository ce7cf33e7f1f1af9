package operator

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A member that is cut off from the leader hands the command on, and its answer stands unless another member has a better one.
func TestMemberWithoutALeaderIsPassedOver(t *testing.T) {
	serve := func(status int, text string) *httptest.Server {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, text)
		}))
		t.Cleanup(node.Close)
		return node
	}
	beside := func(other *httptest.Server) console {
		return console{
			"ADMIN_BIND": serve(http.StatusServiceUnavailable, "cannot reach the leader: no leader is known").URL,
			"CLUSTER":    fmt.Sprint("127.0.0.1:", other.Listener.Addr().(*net.TCPAddr).Port-adminPortOffset),
		}
	}
	beside(serve(http.StatusOK, `{"name":"door","state":"paused"}`)).must(t, "", "semaphore pause door", exitGood, "paused")
	beside(serve(http.StatusNotFound, "no such semaphore")).must(t, "", "semaphore pause door", exitBad, "no such semaphore")
	beside(serve(http.StatusUnauthorized, "the admin token is missing")).must(t, "", "keys", exitBad, "no leader is known")
}
