package manual_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// systemd removes the backslashes from GATE_FLAGS, and a double quote would end that variable.
func TestPatternsSurviveTheDebianUnit(t *testing.T) {
	pages, err := filepath.Glob("*.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`--(open|protect|done)[ =]('[^']*'|"[^"]*"|/\S*)`)
	found := 0
	for _, page := range append(pages, "../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, flag := range example.FindAllString(string(text), -1) {
			found++
			if strings.ContainsAny(flag, `\"`) {
				t.Errorf("%s: %s would change in gate.conf", page, flag)
			}
		}
	}
	if found == 0 {
		t.Error("found no examples")
	}
}
