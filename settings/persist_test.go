package settings

import (
	"strings"
	"testing"
)

func TestPersistNamesTheMissingSetting(t *testing.T) {
	for env, want := range map[string]string{
		"PERSIST=all":                          "DATA_DIR",
		"DATA_DIR=/x HTTP_BIND=127.0.0.1:5290": "PERSIST=all",
		"DATA_DIR=/x PERSIST=yes":              "tokens or all",
	} {
		if _, _, err := Load(nil, strings.Fields(env)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want an error that names %s", env, err, want)
		}
	}
}
