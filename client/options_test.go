package client

import (
	"strings"
	"testing"
)

func TestOptionsAsPeopleTypeThem(t *testing.T) {
	for _, list := range []string{"a,b:1", " a:5225 b:1\r\n", `["a", "b:1"]`, "\ufeff'a;b:1'", "tcp://a/, b:1, # production"} {
		if got, err := splitAddresses(list); err != nil || strings.Join(got, " ") != "a:5225 b:1" {
			t.Errorf("%q: %v, %v", list, got, err)
		}
	}
	for mode, want := range map[string]bool{"OFF": false, "false\r": false, `"System_Roots"`: true, "true": true} {
		cfg, err := Trust(mode)
		insecure := cfg != nil && cfg.InsecureSkipVerify
		if err != nil || (cfg != nil) != want || insecure {
			t.Errorf("%q: %v, %v", mode, cfg, err)
		}
	}
	if _, err := Trust("system-root"); err == nil || !strings.Contains(err.Error(), "did you mean system-roots") {
		t.Errorf("a typo: %v", err)
	}
	play(t, "a:1", "", func(s *stage) { s.hold("k") }, Token("\ufeffsecret\r\n"))
}
