package settings

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

func TestNoSettingOfTheCallerReachesATest(t *testing.T) {
	names := slices.Clone(upstreamNames)
	for _, name := range settingNames() {
		names = append(names, name, strings.ToLower(name), namePrefix+name, strings.ToLower(namePrefix+name))
	}
	for _, name := range names {
		t.Setenv(name, "the caller's")
	}
	testenv.Clear()
	for _, name := range names {
		if _, ok := os.LookupEnv(name); ok {
			t.Errorf("%s is still set; add it to internal/testkit/testenv/variables.txt", name)
		}
	}
}
