package visitor

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"
)

func pauses(places []Place) (seconds []float64) {
	var s Schedule
	for _, p := range places {
		seconds = append(seconds, s.PauseAfter(p).Seconds())
	}
	return seconds
}

func TestFailedPollsBackOff(t *testing.T) {
	far := Place{State: "waiting", ID: "a", PollAfter: 60}
	near := Place{State: "waiting", ID: "a", PollAfter: 54, Long: true}
	outage := Place{State: "outage", ID: "a", PollAfter: 5}
	full := Place{State: "full", PollAfter: 5}
	for name, c := range map[string]struct {
		places []Place
		want   []float64
	}{
		"far back":            {[]Place{far, Unreachable, outage, Unreachable, far, outage}, []float64{60, 30, 60, 60, 60, 30}},
		"near the front":      {[]Place{near, Unreachable, outage, Unreachable}, []float64{54, 5, 5, 5}},
		"without a place":     {slices.Repeat([]Place{Unreachable}, 5), []float64{5, 10, 20, 30, 30}},
		"in a full room":      {slices.Repeat([]Place{full}, 5), []float64{5, 10, 20, 30, 30}},
		"loaded in an outage": {[]Place{outage, outage, {State: "outage", PollAfter: 30}}, []float64{5, 5, 30}},
	} {
		if got := pauses(c.places); !slices.Equal(got, c.want) {
			t.Errorf("%s: the pauses are %v, want %v", name, got, c.want)
		}
	}
}

// replay runs the page's module afresh for each list of places. It prints their pauses in seconds,
// and then a second with jitter in milliseconds.
const replay = `
const {source, pages} = JSON.parse(require("fs").readFileSync(0, "utf8"));
const load = () => new Function(source.replaceAll("export ", "") + "return {pauseAfter, withJitter}")();
Math.random = () => 0.25;
console.log(JSON.stringify([...pages.map(places => places.map(load().pauseAfter)), [Math.round(load().withJitter(1))]]));`

func TestScheduleIsThatOfThePage(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("needs node")
	}
	source, err := os.ReadFile("../../gate/internal/script/schedule.js")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 1))
	var pages [][]map[string]any
	var want [][]float64
	for range 300 {
		var places []Place
		var encoded []map[string]any
		for range 12 {
			p := randomPlace(random)
			places = append(places, p)
			encoded = append(encoded, map[string]any{"state": p.State, "id": p.ID, "poll_after_seconds": p.PollAfter, "long": p.Long})
		}
		pages = append(pages, encoded)
		want = append(want, pauses(places))
	}
	want = append(want, []float64{float64(WithJitter(time.Second, 0.25).Round(time.Millisecond).Milliseconds())})

	input, _ := json.Marshal(map[string]any{"source": string(source), "pages": pages})
	cmd := exec.CommandContext(t.Context(), node, "-e", replay)
	cmd.Stdin = bytes.NewReader(input)
	output, err := cmd.CombinedOutput()
	var got [][]float64
	if err != nil || json.Unmarshal(output, &got) != nil || len(got) != len(want) {
		t.Fatalf("node: %v: %s", err, output)
	}
	for i := range want {
		if !slices.Equal(got[i], want[i]) {
			t.Fatalf("list %d: the page has %v, and Schedule %v", i, got[i], want[i])
		}
	}
}

func randomPlace(random *rand.Rand) Place {
	states := []string{"waiting", "countdown", "closed", "full", "outage", "outage", "outage"}
	p := Place{State: states[random.IntN(len(states))], Long: random.IntN(4) == 0}
	if random.IntN(2) == 0 {
		p.ID = "a"
	}
	if random.IntN(3) > 0 {
		p.PollAfter = 1 + random.IntN(60)
	}
	return p
}
