package operator

import "testing"

func TestMessageMustBeUTF8(t *testing.T) {
	s, requests := scriptedNode(t, reply{200, `{}`})
	s.run("semaphore set door --message caf\xe9", exitUsage, "valid UTF-8")
	if got := requests(); len(got) != 0 {
		t.Errorf("requests: %q", got)
	}
}
