package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestKeysShowsItsProgressOnATerminal(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"scanned":400,"total":1000} {"keys":[{"key":"seat-1"}]}`)
	}))
	defer node.Close()
	cmd, _ := console{}.program(t, "keys", "--admin", node.URL)
	user := onTerminal(t, cmd)
	user.expect("scanned 400 of 1000 keys\r\x1b[K")
	user.expect("seat-1")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
