package ticket

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func FuzzCookie(f *testing.F) {
	s, err := NewSigner(Options{Semaphore: "door", Secrets: []string{"a-secret-for-tests-only"}})
	gatetest.Must(f, err)
	valid := s.Sign(Visitor{1, 2, 3})
	f.Add("a=b; "+CookieName+"="+valid, uint64(1), uint64(2), int64(3), uint8(0), byte('B'))
	f.Add(CookieName+"="+valid[:50]+"\r\n\r\n", uint64(0), uint64(0), int64(-1), uint8(53), byte('\n'))
	f.Fuzz(func(t *testing.T, header string, id, serial uint64, admitted int64, at uint8, replacement byte) {
		found := s.Read([]string{header})
		if found.Valid {
			gatetest.Equal(t, "the header holds the cookie that was read", strings.Contains(header, s.Sign(found.Visitor)), true)
		}
		gatetest.Must(t, (&http.Cookie{Name: s.nameFor(found)}).Valid())

		v := Visitor{id, serial, admitted}
		value := []byte(s.Sign(v))
		got := s.Read([]string{s.names[1] + "=" + string(value), header})
		gatetest.Equal(t, "valid", got.Valid, true)
		gatetest.Equal(t, "visitor", got.Visitor == v || found.Valid, true)

		i := int(at) % len(value)
		unchanged := value[i] == replacement
		value[i] = replacement
		_, ok := s.Verify(string(value))
		gatetest.Equal(t, "valid after a change", ok, unchanged)
	})
}
