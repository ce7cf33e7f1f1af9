package deploy

import (
	"debug/buildinfo"
	"strings"
	"testing"
)

// checkNotices verifies that a file has a license for every module that the programs link.
func checkNotices(t *testing.T, path string, programs ...string) {
	t.Helper()
	want := []string{"The Go standard library: LICENSE", "Mozilla Public License, version 2.0"}
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			t.Fatal(err)
		}
		for _, module := range info.Deps {
			want = append(want, module.Path+"@"+module.Version+": ")
		}
	}
	notices := string(read(t, path))
	for _, text := range want {
		if !strings.Contains(notices, text) {
			t.Errorf("%s lacks %q", path, text)
		}
	}
}
