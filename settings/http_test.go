package settings

import (
	"strings"
	"testing"
)

func TestHTTPSettingsThatStopTheStart(t *testing.T) {
	for env, want := range map[string]string{
		"HTTP_BIND=0.0.0.0:5290":                  "ALLOW_OPEN",
		"HTTP_BIND=127.0.0.1:5280":                "ADMIN_BIND",
		"HTTP_BIND=127.0.0.1:5290 DATA_DIR=state": "PERSIST",
		"MAX_RESERVATION_LEASE=7201":              "7200",
	} {
		if _, _, err := Load(nil, strings.Fields(env)); ExitCode(err) != ExitSetting || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a setting error that names %s", env, err, want)
		}
	}
}
