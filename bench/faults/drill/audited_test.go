package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestProve: what is missing, doubled or wrong in the audits of all members is found, and what one member alone lacks is not.
func TestProve(t *testing.T) {
	const grant = `{"event":"grant","token":%d,"keys":["k%[1]d"],"client":"anna"}` + "\n"
	grants := map[uint64]told{}
	var all []string
	for token := range uint64(9) {
		grants[token+1] = told{fmt.Sprintf("k%d", token+1), "anna"}
		all = append(all, fmt.Sprintf(grant, token+1))
	}
	whole := strings.Join(all, "")
	for _, c := range []struct {
		name, one, other, want string
	}{
		{"both have all", whole, whole, "each is there once"},
		{"one was dead", all[0] + all[1] + `{"event":"gap","from":3,"next":7}` + "\n" + strings.Join(all[6:], ""), whole, "each is there once"},
		{"a line is missing", strings.Replace(whole, all[4], "", 1), strings.Replace(whole, all[4], "", 1), "1 missing"},
		{"the end is missing", strings.Join(all[:7], ""), strings.Join(all[:7], ""), "2 missing"},
		{"a line is doubled", strings.Replace(whole, all[4], all[4]+all[4], 1), whole, "token 5 is in"},
		{"a grant comes again", whole + all[4], whole, "1 doubled"},
		{"another holder", strings.Replace(whole, `k5"],"client":"anna"`, `k5"],"client":"ben"`, 1), "", "1 with another key or holder"},
		{"another key", strings.Replace(whole, `k5"`, `k55"`, 1), "", "1 with another key or holder"},
		{"another key at one member", strings.Replace(whole, `k5"`, `k55"`, 1), whole, "members disagree"},
	} {
		var files []string
		for i, text := range []string{c.one, c.other} {
			path := filepath.Join(t.TempDir(), fmt.Sprintf("audit-%d.jsonl", i))
			if err := os.WriteFile(path, []byte(`{"event":"begin","domain":"cluster c"}`+"\n"+text), 0o600); err != nil {
				t.Fatal(err)
			}
			files = append(files, path)
		}
		p, err := prove(files, grants)
		if err != nil || !strings.Contains(p.verdict(), c.want) || (p.count() == 0) != strings.HasPrefix(c.want, "each") {
			t.Errorf("%s: %d faults, %s, %v; want %q", c.name, p.count(), p.verdict(), err, c.want)
		}
	}
}
