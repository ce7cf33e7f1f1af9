package rehearse

import (
	_ "embed"
	"html/template"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/chart"
)

//go:embed report.html
var reportPage string

var report = template.Must(template.New("report").Parse(reportPage))

// page is what a report shows: it is one file that loads nothing.
type page struct {
	Title   string
	Passed  bool
	Verdict string
	Warning string
	Figures []figure
	Plots   []plot
	Broken  []string
	Rows    [][2]string

	Unlisted string // says how many violations Broken leaves out, if any
}

// figure is one number that is read from afar.
type figure struct{ Name, Value, Note string }

// plot is one chart with one or two lines.
type plot struct {
	Lines  []plotLine   `json:"lines"`
	Times  []float64    `json:"times"`
	Values [][]*float64 `json:"values"`
	Marks  []mark       `json:"marks"`
	Shares string       `json:"shares"` // of what; then times are nines: 1 is 90 %, 2 is 99 %

	OneScale bool `json:"oneScale"`
}

type plotLine struct {
	Name string `json:"name"`
	Unit string `json:"unit"` // "", "/s" or "ms"
}

type mark struct {
	At   float64 `json:"at"`
	Text string  `json:"text"`
}

func writeReport(file string, p page) error {
	var text strings.Builder
	err := report.Execute(&text, struct {
		page
		Style  template.CSS
		Script template.JS
	}{p, template.CSS(chart.Style), template.JS(chart.Script)})
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text.String()), 0o644)
}

// percentiles is the curve of a histogram: by nines, so that the last have as much room as the first.
func percentiles(of string, h *hdrhistogram.Histogram) plot {
	p := plot{Shares: of, Lines: []plotLine{{"Wait time", "ms"}}, Values: [][]*float64{nil}, Marks: []mark{}}
	most := math.Log10(float64(max(10, h.TotalCount())))
	for nines := 0.0; nines <= most; nines += 0.05 {
		value := load.Microseconds(h, 100*(1-math.Pow(10, -nines))) / 1e3
		p.Times, p.Values[0] = append(p.Times, nines), append(p.Values[0], &value)
	}
	longest := load.Microseconds(h, 100) / 1e3
	p.Times, p.Values[0] = append(p.Times, most), append(p.Values[0], &longest)
	return p
}

// page is the report of a drill.
func (o *Outcome) page() page {
	p := page{Title: "Ticket sale drill", Passed: o.Passed, Verdict: o.Verdict, Warning: o.Warning, Broken: o.Broken,
		Figures: []figure{
			{"Buyers served", grouped(o.Served), "of " + grouped(o.Buyers)},
			{"Seats sold", grouped(o.Sold), "of " + grouped(o.Stock) + " in stock"},
			{"Grants", grouped(int(o.Rate)) + "/s", "max gap " + seconds(o.Silence)},
			{"Wait p50", seconds(o.WaitP50), "arrival to grant"},
			{"Wait p99", seconds(o.WaitP99), "max " + seconds(o.WaitMax)},
			{"Waited outside", grouped(o.Outside), "buyers not queued"},
		},
	}
	if o.Died > 0 {
		p.Figures = slices.Insert(p.Figures, 1, figure{"Buyers crashed", grouped(o.Died), "on purpose"})
	}
	if unlisted := o.Violations - len(o.Broken); unlisted > 0 {
		p.Unlisted = "… and " + grouped(unlisted) + " more"
	}
	if o.PeakWaiters != nil {
		p.Figures = append(p.Figures, figure{"Peak waiters", grouped(*o.PeakWaiters), "in the server"})
	}
	if o.AllQueued != nil {
		p.Figures = append(p.Figures, figure{"All queued", seconds(*o.AllQueued), "last due at " + seconds(o.LastDue)})
	}
	p.Figures = append(p.Figures, figure{"Generator lag", seconds(o.Behind), "at most"})
	marks := []mark{}
	for _, e := range o.Events {
		marks = append(marks, mark(e))
	}
	waiting := plot{Lines: []plotLine{{"Waiting buyers", ""}, {"Grants", "/s"}}, Values: make([][]*float64, 2), Marks: marks}
	busy := plot{Lines: []plotLine{{"Wait p99", "ms"}, {"Busy replies", "/s"}}, Values: make([][]*float64, 2), Marks: marks}
	where := plot{Lines: []plotLine{{"In the server", ""}, {"Unsent", ""}}, Values: make([][]*float64, 2), Marks: marks, OneScale: true}
	for i := range o.Samples {
		s := &o.Samples[i]
		number := float64(s.Waiting)
		waiting.Times, busy.Times = append(waiting.Times, s.At), append(busy.Times, s.At)
		waiting.Values[0], waiting.Values[1] = append(waiting.Values[0], &number), append(waiting.Values[1], &s.Grants)
		where.Times = append(where.Times, s.At)
		where.Values[0] = append(where.Values[0], new(float64(s.InServer)))
		where.Values[1] = append(where.Values[1], new(float64(s.Unsent)))
		p99 := &s.P99
		if s.Grants == 0 {
			p99 = nil
		}
		busy.Values[0], busy.Values[1] = append(busy.Values[0], p99), append(busy.Values[1], &s.Busy)
	}
	p.Plots = []plot{waiting, where, busy, percentiles("percentile of buyers", o.waits)}
	for _, l := range strings.Split(o.Text(), "\n") {
		if len(l) > 21 && strings.HasPrefix(l, "  ") && !strings.HasPrefix(l, "  VIOLATION") {
			p.Rows = append(p.Rows, [2]string{strings.TrimSpace(l[2:20]), strings.TrimSpace(l[20:])})
		}
	}
	return p
}
