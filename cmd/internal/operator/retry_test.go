package operator

import "testing"

func TestAChangeWithoutARevisionIsRetriedOnlyIfItHadNoEffect(t *testing.T) {
	for _, command := range []string{"close door", "purge door --yes", "reset door --open-at +1h --yes"} {
		s, _ := scriptedNode(t, reply{200, `{}`}, reply{503, ""}, reply{200, `{}`})
		s.run("semaphore "+command, exitGood)
		s, requests := scriptedNode(t, reply{200, `{}`}, reply{502, ""}, reply{200, `{}`})
		s.run("semaphore "+command, exitBad, "outcome unknown")
		if got := requests(); len(got) != 2 {
			t.Errorf("%s: requests %q", command, got)
		}
	}
}

func TestAChangeSurvivesAFailoverToAnOlderLeader(t *testing.T) {
	rejection := reply{400, `semaphore "door": invalid request: json: unknown field "if_revision"`}
	s, _ := scriptedNode(t, reply{200, `{"revision":7}`}, rejection, reply{200, `{}`}, reply{200, `{"state":"paused"}`})
	s.run("semaphore pause door", exitGood, "state paused")
}
