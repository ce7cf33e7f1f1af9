package settings

import (
	"strings"
	"testing"
)

func TestHTTPSettingsThatStopTheStart(t *testing.T) {
	for env, want := range map[string]string{
		"HTTP_BIND=0.0.0.0:5290":                                 "ALLOW_OPEN",
		"HTTP_BIND=127.0.0.1:5280":                               "ADMIN_BIND",
		"HTTP_BIND=127.0.0.1:5290 DATA_DIR=state PERSIST=tokens": "PERSIST",
		"MAX_RESERVATION_LEASE=7201":                             "7200",
	} {
		if _, _, err := Load(nil, strings.Fields(env)); ExitCode(err) != ExitSetting || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a setting error that names %s", env, err, want)
		}
	}
}

func TestANodeMayServeOnlyHTTP(t *testing.T) {
	const httpOnly = "BIND=off HTTP_BIND=127.0.0.1:5290 "
	const cluster = "CLUSTER=127.0.0.1,127.0.0.2:7000,127.0.0.3 "
	for env, want := range map[string][2]string{
		"":                                   {"127.0.0.1:5280", ""},
		cluster + "ADVERTISE=127.0.0.3":      {"127.0.0.1:5280", "127.0.0.3:6225"},
		cluster + "ADVERTISE=127.0.0.2:7000": {"127.0.0.1:7055", "127.0.0.2:8000"},
	} {
		s, _, err := Load(nil, strings.Fields(httpOnly+env))
		if got := [2]string{s.AdminBind, s.PeerBind}; err != nil || got != want {
			t.Errorf("%s: admin and peer listeners %q, %v; want %q", env, got, err, want)
		}
	}
	if _, _, err := Load(nil, strings.Fields(httpOnly+cluster)); err == nil || !strings.Contains(err.Error(), "set ADVERTISE") {
		t.Errorf("a member without an address: %v", err)
	}
}
