package operator

import "testing"

func TestMessageAtAnOlderLeaderAdvisesTheUpgrade(t *testing.T) {
	s, _ := scriptedNode(t, reply{400, `json: unknown field "message"`})
	s.run("semaphore set door --message hello", exitBad, "finish upgrading")
}

func TestMessageMustBeUTF8(t *testing.T) {
	s, requests := scriptedNode(t, reply{200, `{}`})
	s.run("semaphore set door --message caf\xe9", exitUsage, "valid UTF-8")
	if got := requests(); len(got) != 0 {
		t.Errorf("requests: %q", got)
	}
}
