package main

import (
	"encoding/json"
	"encoding/xml"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

func TestParseMultiples(t *testing.T) {
	got, err := parseMultiples("10,0.5,2,10")
	if want := []float64{0.5, 2, 10}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func FuzzParseMultiples(f *testing.F) {
	for _, list := range []string{"1,2", "", "1,", "0", "-1", "NaN", "Inf", "101", "two"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		multiples, err := parseMultiples(list)
		if (err == nil) != (len(multiples) > 0) {
			t.Fatalf("%q: got %v and %v", list, multiples, err)
		}
		for _, multiple := range multiples {
			if inRange := multiple >= minMultiple && multiple <= maxMultiple; !inRange {
				t.Errorf("%q: accepted %v", list, multiple)
			}
		}
	})
}

// twoCurves measure from 1 s to 3 s, in two rounds. The Redis lock has had no buyer.
func twoCurves() []curve {
	curves := planCurves(options{permits: 4, multiples: []float64{10}, only: *regexp.MustCompile("memory|Redis")})
	crowd := outcome{Report: job.Report{
		CartsLost: 1,
		Visits: []job.Visit{
			{Due: 0.25, Started: 0.25, Answered: 0.5, Answer: job.Refused},
			{Due: 0.5, Started: 0.5, Answered: 0.75, Answer: job.Served},
			{Due: 1, Started: 1, Answered: 2, Answer: job.Served},
			{Due: 1.25, Started: 1.25, Answered: 1.5, Answer: job.Served},
			{Due: 1.5, Started: 1.5, Answered: 1.5, Answer: job.Refused},
			{Due: 2, Started: 2, Answered: 3, Answer: job.Served},
			{Due: 2.5, Started: 4, Answered: 4.5, Answer: job.Failed},
		},
		Orders: []job.Order{{Asked: 0.5, Committed: 0.75}, {Asked: 1, Committed: 2}, {Asked: 1.25, Committed: 1.5}, {Asked: 2, Committed: 3}},
	}}
	for _, peak := range []float64{2, 4} {
		curves[0].peaks = append(curves[0].peaks, peak)
		curves[0].points[0].add(crowd, 1, 3)
		curves[1].peaks = append(curves[1].peaks, peak)
		curves[1].points[0].add(outcome{}, 1, 3)
	}
	return curves
}

func TestCurveTable(t *testing.T) {
	const want = `title.

| variant | × capacity | arrivals/s | orders/s | % of own peak | refused / failed, % | answer, ms: median / p99 | overtaken, % | carts lost |
| --- | --- | --- | --- | --- | --- | --- | --- | --- |
| recipe, node in memory (peak: 3) | 10 | 2 | 1 | 38 (25–50) | 20 / 20 | 1000 / 2000 | 25.0 | 2 |
| Redis lock (peak: 3) | 10 | 0 | 0 | 0 (0–0) | 0 / 0 | 0 / 0 | 0.0 | – |
`
	if got := curveTable("title", twoCurves()); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestCurveChartDrawsEachPointInEachPanel(t *testing.T) {
	svg := curveChart(twoCurves())
	var picture struct {
		Points []struct {
			Y float64 `xml:"cy,attr"`
		} `xml:"g>g>circle"`
	}
	if err := xml.Unmarshal([]byte(svg), &picture); err != nil {
		t.Fatal(err)
	}
	var heights []float64
	for _, p := range picture.Points {
		heights = append(heights, (plotTop+plotHeight-p.Y)/plotHeight)
	}
	if want := []float64{1, 0, 1, 0, 1, 0}; !slices.Equal(heights, want) || strings.Contains(svg, "NaN") {
		t.Errorf("got the heights %v, want %v, in\n%s", heights, want, svg)
	}
}

// The Python shop rejects a field that it does not know.
func TestAPatientJobNamesNoCrowd(t *testing.T) {
	line, err := json.Marshal(job.Job{})
	if err != nil || strings.Contains(string(line), "crowd") {
		t.Errorf("got %s and %v", line, err)
	}
}
