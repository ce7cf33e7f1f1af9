package settings

import (
	"strings"
	"testing"
)

func TestMaxKeysOnlyRaisesTheLimitOfACluster(t *testing.T) {
	for _, c := range []struct {
		given string
		want  int
		warns bool
	}{
		{"", 65536, false}, {"1", 65536, true}, {"65535", 65536, true}, {"65536", 65536, false},
		{"65537", 65537, false}, {"1048576", 1048576, false},
	} {
		environ := []string{"CLUSTER=" + threeMembers}
		if c.given != "" {
			environ = append(environ, "MAX_KEYS="+c.given)
		}
		s, warnings := mustLoad(t, nil, environ...)
		if warns := strings.Contains(strings.Join(warnings, "\n"), "MAX_KEYS is ignored"); s.MaxKeys != c.want || warns != c.warns {
			t.Errorf("MAX_KEYS=%s: limit %d, warnings %q; want %d, and a warning: %t", c.given, s.MaxKeys, warnings, c.want, c.warns)
		}
	}
}
