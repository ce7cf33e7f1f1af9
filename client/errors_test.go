package client

import (
	"strings"
	"testing"
)

func TestOnlyAServersTimeoutBlamesTheKey(t *testing.T) {
	for _, c := range []struct {
		err    *Error
		blames bool
	}{
		{&Error{Op: "acquire", Key: "k", Kind: ErrTimeout, Addr: "127.0.0.1:5225"}, true},
		{&Error{Op: "acquire", Key: "k", Kind: ErrTimeout}, false},
		{&Error{Op: "acquire", Key: "k", Kind: ErrIndeterminate, Addr: "127.0.0.1:5225"}, false},
	} {
		if strings.Contains(c.err.Error(), "the key did not become free") != c.blames {
			t.Errorf("%q: want it to blame the key: %v", c.err, c.blames)
		}
	}
}
