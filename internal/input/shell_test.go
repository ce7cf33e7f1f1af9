package input

import (
	"os/exec"
	"testing"
)

func TestAShellReadsAShellWordAsOneUnchangedWord(t *testing.T) {
	words := []string{"", "/srv/sale", "[::1]:5280", "my sale", "it's", `"\`, "$HOME", "~", "*", "a;b", "`true`", "a\nb", "sale\n", "판매"}
	for _, word := range words {
		out, err := exec.Command("sh", "-c", "set -- "+ShellWord(word)+`; printf '%s %s' "$#" "$1"`).Output()
		if err != nil || string(out) != "1 "+word {
			t.Errorf("%q: the shell read %q: %v", word, out, err)
		}
	}
}
