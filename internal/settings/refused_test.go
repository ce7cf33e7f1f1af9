package settings

import (
	"slices"
	"strings"
	"testing"
)

func wantRefusal(t *testing.T, environ []string, parts ...string) {
	t.Helper()
	wantRefusalWith(t, nil, environ, parts...)
}

func wantRefusalWith(t *testing.T, args, environ []string, parts ...string) {
	t.Helper()
	_, _, err := Load(args, environ)
	if ExitCode(err) != ExitSetting {
		t.Errorf("%q %q: got %v, want a setting error", args, environ, err)
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q %q: the error %q lacks %q", args, environ, err, part)
		}
	}
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("%q: the error %q shows a value", environ, err)
	}
}

func TestNoPrefixDisablesAnotherSetting(t *testing.T) {
	for _, r := range table {
		for _, variable := range []string{r.name, r.key()} {
			environ := []string{"TICKETING_LOG_FORMAT=json", variable + "=hunter2"}
			if slices.Contains(cosmetic, r.name) {
				mustLoad(t, nil, environ...)
			} else {
				wantRefusal(t, environ, variable, "TICKETING_LOG_FORMAT is set", "set "+namePrefix+r.name)
			}
		}
	}
	wantRefusal(t, []string{"TICKETING_BIND=127.0.0.1:1", "BIND=a", "bind=b", "CLUSTER=" + threeMembers}, "TICKETING_CLUSTER")
	config := []string{"--config", writeFile(t, "conf", "max_keys = 5")}
	wantRefusalWith(t, config, []string{"TICKETING_LOG_FORMAT=json", "MAX_KEYS=7"}, "TICKETING_MAX_KEYS")
}

func TestAVariableOfAnotherProgramIsHarmlessOnceItsSettingIsDecided(t *testing.T) {
	config := writeFile(t, "conf", "max_keys = 7\nadmin_bind = 127.0.0.1:1")
	for _, c := range []struct{ args, environ string }{
		{"", "MAX_KEYS=7 TICKETING_MAX_KEYS=5"},
		{"--max-keys 5", "MAX_KEYS=7"},
		{"--config " + config, "MAX_KEYS=7 ADMIN_BIND=" + defaultAdminAddress},
		{"", "CLUSTER=production TICKETING_CLUSTER="},
		{"", "CLUSTER= CLIENT_TOKENS="},
		{"", "ADMIN_TOKEN=other TICKETING_ADMIN_TOKEN=0123456789abcdef"},
		{"", "TICKETING_PEER_PORT=tcp://10.0.0.1:6225 CLUSTER_PORT=tcp://10.0.0.1:1 SERVER_PORT=tcp://10.0.0.1:1 TICKETING_CLUSTER_SERVICE_HOST=10.0.0.1"},
	} {
		_, warnings := mustLoad(t, strings.Fields(c.args), strings.Fields(c.environ+" TICKETING_LOG_FORMAT=json")...)
		if len(warnings) > 0 {
			t.Errorf("%+v: %q", c, warnings)
		}
	}
}

func TestAMisspelledProtectionIsRefused(t *testing.T) {
	for variable, setting := range map[string]string{
		"TICKETING_DATADIR": "DATA_DIR", "TICKETINGD_CLIENT_TOKENS": "CLIENT_TOKENS", "Client_Tokens": "CLIENT_TOKENS",
		"TICKETING_TLS_CERT_FILE": "TLS_CERT", "TICKETING_FIRSTTOKEN": "FIRST_TOKEN", "ticketing_admin_tokens": "ADMIN_TOKEN",
	} {
		wantRefusal(t, []string{variable + "=hunter2"}, variable, setting)
	}
	wantRefusal(t, []string{"CLUSTER=" + threeMembers, "PEER_TLS_CERT_FILE=hunter2"}, "members connect without TLS")
	for _, variable := range []string{"AUDIO_DIR", "USER_TOKEN", "DATADIR", "CLIENT_TOKEN", "TICKETING_MAX_KEY", "TICKETING_GATE", "TICKETING_GATE_DIR"} {
		wantOneWarning(t, []string{variable + "=1"}, variable)
	}
	wantOneWarning(t, []string{"Client_Tokens=1", "CLIENT_TOKENS_FILE=" + writeFile(t, "tokens", "0123456789abcdef")}, "Client_Tokens")
}

func TestARefusalAdvisesAnEmptyValueOnlyIfThatKeepsTheDefaults(t *testing.T) {
	home := "HOME=" + t.TempDir()
	advised := 0
	for _, setting := range protective {
		foreign := "TICKETINGD_" + setting + "=1"
		_, _, err := Load(nil, []string{home, foreign})
		if err == nil {
			t.Fatalf("%s is accepted", foreign)
		}
		if !strings.Contains(err.Error(), "empty value") {
			continue
		}
		advised++
		s, _, err := Load(nil, []string{home, foreign, setting + "="})
		if err != nil || s.DataDir == "" || s.GraceSet {
			t.Errorf("with an empty %s: DATA_DIR %q, GRACE is set: %v, error: %v", setting, s.DataDir, s.GraceSet, err)
		}
	}
	if advised == 0 {
		t.Error("no refusal mentions the empty value")
	}
}

func TestAMemberWithoutItsClusterIsRefused(t *testing.T) {
	token := writeFile(t, "token", "0123456789abcdef")
	for _, variable := range []string{"FORM=auto", "PEER_BIND=127.0.0.1:6225"} {
		wantRefusal(t, []string{variable, "CLUSTER="}, "requires CLUSTER", standalone)
	}
	wantRefusalWith(t, []string{"--peer-token-file", token}, nil, "requires CLUSTER")
	config := []string{"--config", writeFile(t, "conf", "peer_token_file = "+token+"\ncluster = "+threeMembers)}
	wantRefusalWith(t, config, []string{"CLUSTER="}, "requires CLUSTER")
	for _, variable := range []string{"PEER_TOKEN_FILE=" + token, "FORM=explicit"} {
		wantOneWarning(t, []string{variable}, "CLUSTER is not set")
	}
}

func TestAMemberRefusesAGracePeriodThatItWouldNotKeep(t *testing.T) {
	wantRefusal(t, []string{"CLUSTER=" + threeMembers, "DATA_DIR=off", "GRACE=300"}, "GRACE", "ticketing init --grace")
}
