package input

import (
	"strings"
	"testing"
)

func TestRulerIsNotAToken(t *testing.T) {
	for _, mark := range []string{"#", "-", "=", ";", "/", "*", "_", "~", "+", "─"} {
		ruler := strings.Repeat(mark, 40)
		for _, line := range []string{ruler, ruler + " production", "//" + ruler} {
			if !IsTokenComment(line) {
				t.Errorf("%q is read as a token", line)
			}
		}
	}
	for _, token := range []string{"///k3Jd9sLq0Zx7Vb2N", "___k3Jd9sLq0Zx7Vb2N", "+++k3Jd9sLq0Zx7Vb2N"} {
		if IsTokenComment(token) {
			t.Errorf("%q is read as a comment", token)
		}
	}
}

func TestLongSectionHeadingIsNotAToken(t *testing.T) {
	if !IsTokenComment("[production-clients]") {
		t.Error("a section heading is read as a token")
	}
	if IsTokenComment("[k3Jd9sLq0Zx7Vb2N]") {
		t.Error("a generated token in brackets is read as a comment")
	}
}
