package rehearse

import (
	"fmt"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

// settledAfter is how long a run must be for most absent buyers to be overdue by the time that they are next.
const settledAfter = 4 * time.Minute

// mostConnections is how many a buyer opens on average at a proxy that keeps them.
const mostConnections = 1.1

var kindLabels = map[string]string{
	"attentive": "follow the hint", "leaves": "leave", "hides": "hide the tab", "sleeps": "sleep once", "rare": "poll rarely",
}

// Text is the outcome for people.
func (o *RoomOutcome) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n\n", o.Verdict)
	for _, row := range o.rows() {
		fmt.Fprintf(&b, "  %-18s %s\n", row[0], row[1])
	}
	for _, broken := range o.Broken {
		fmt.Fprintf(&b, "  VIOLATION: %s\n", broken)
	}
	return b.String()
}

func (o *RoomOutcome) rows() (rows [][2]string) {
	add := func(name, format string, args ...any) {
		rows = append(rows, [2]string{name, fmt.Sprintf(format, args...)})
	}
	add("admissions", "%s", o.Admissions.text())
	if o.Seconds < settledAfter.Seconds() && o.Mix != (crowd.Mix{}) {
		add("", "a run this short understates them: the first buyers to leave or hide have only just polled, and get offers")
	}
	for _, k := range o.Kinds {
		left := ""
		if k.Left > 0 {
			left = grouped(k.Left) + " left, "
		}
		add(kindLabels[k.Kind], "%s: %s admitted, %s waiting, %s%s lost their place",
			buyerCount(k.Buyers), grouped(k.Admitted), grouped(k.Waiting), left, grouped(k.Lost))
	}
	if o.Overtakings == nil {
		add("order", "not checked: buyers came before the opening, and may have been shuffled")
	} else {
		add("order", "%s overtook one that followed the hint", buyerCount(*o.Overtakings))
	}
	if o.Capacity > 0 {
		add("capacity", "at most %s of %s inside", grouped(o.PeakInside), grouped(o.Capacity))
	}
	switch {
	case o.RateExceeded:
		add("rate", "%s was exceeded", o.Rate)
	case o.Rate != "":
		add("rate", "%s was kept", o.Rate)
	}
	if o.Shop != nil {
		add("shop", "%s", o.Shop.text())
	}
	add("eta / real wait", "%s", o.ETA.text())
	if o.LongETA.Count > 0 {
		add("long eta / wait", "%s", o.LongETA.text())
	}
	rows = append(rows, o.serviceRows()...)
	for _, e := range o.Events {
		add(fmt.Sprintf("at %.1f s", e.At), "%s", e.Text)
	}
	add("reproduce", "--seed %d; %s", o.Seed, o.Machine)
	return rows
}

// serviceRows say how well the crowd's requests were served.
func (o *RoomOutcome) serviceRows() (rows [][2]string) {
	add := func(name, format string, args ...any) {
		rows = append(rows, [2]string{name, fmt.Sprintf(format, args...)})
	}
	add("arrivals", "%s of %s joined, sent at most %s late", grouped(o.Joined), buyerCount(o.Due), seconds(o.ArrivalLag*1e3))
	if o.KeptOut > 0 {
		add("", "the gate's --places-per-address kept %s out, at least for a while", grouped(o.KeptOut))
	}
	if o.Due < o.Buyers {
		add("", "the run ended before the other %s were due", grouped(o.Buyers-o.Due))
	}
	for _, kind := range o.Latency.named() {
		add(kind.label, "%s", kind.text())
	}
	add("requests", "%s in all; polls were sent at most %s late", grouped(o.Requests), seconds(o.Lag*1e3))
	if o.Connections > 0 {
		perBuyer := float64(o.Connections) / float64(o.Due)
		add("connections", "%s were opened, %.2f per buyer", grouped(o.Connections), perBuyer)
		if perBuyer > mostConnections {
			add("", "they did not stay open between polls: check the proxy's limit on connections, and its idle timeout")
		}
	}
	if o.LastProblem != "" {
		add("retries", "%s; the last problem: %s", grouped(o.Retries), o.LastProblem)
	}
	if len(o.Broken) > 0 && o.TooSlow != "" { // the verdict names only the violation
		add("not served", "%s. %s", o.Latency.shortfall(), o.blame)
	}
	return rows
}

func (a Admissions) text() string {
	if a.To < 1 {
		return "not measured, because no queue formed"
	}
	if a.From == a.To {
		return "not measured, because the run or its queue ended before the opening, or within a minute of it"
	}
	measured := fmt.Sprintf("%.2f per second from %.0f s to %.0f s", a.PerSecond, a.From, a.To)
	if a.Ideal == 0 {
		return measured + "; pass the gate's --rate to compare and check it"
	}
	return fmt.Sprintf("%.2f of the ideal: %s, where the %s allows %.2f", a.Share, measured, a.LimitedBy, a.Ideal)
}

func (s *ShopCount) text() string {
	text := fmt.Sprintf("%s loaded its page, %s failed", counted(s.Loaded, "admitted buyer", "admitted buyers"), grouped(s.Failed))
	if s.Requests != nil {
		text += fmt.Sprintf("; it got %s, %s from waiting buyers", counted(*s.Requests, "request", "requests"), grouped(*s.FromWaiting))
	}
	return text
}

func (r Ratios) text() string {
	if r.Count == 0 {
		return "no estimate could be compared"
	}
	return fmt.Sprintf("median %.2f, p10 %.2f, p90 %.2f, of %s", r.Median, r.P10, r.P90, counted(r.Count, "estimate", "estimates"))
}

func (o *RoomOutcome) page() page {
	lost := 0
	for _, k := range o.Kinds {
		lost += k.Lost
	}
	p := page{Title: "Waiting room drill", Passed: o.Passed, Verdict: o.Verdict, Broken: o.Broken, Rows: o.rows(), Figures: []figure{
		{"Admitted", grouped(o.Admitted), "of " + buyerCount(o.Joined)},
		{"Places lost", grouped(lost), "by buyers who came back"},
	}}
	if o.Overtakings != nil {
		p.Figures = append(p.Figures, figure{"Overtakings", grouped(*o.Overtakings), "of buyers on time"})
	}
	if o.Admissions.Share > 0 {
		p.Figures = append(p.Figures, figure{"Admissions", fmt.Sprintf("%.0f%%", 100*o.Admissions.Share), "of what the " + o.Admissions.LimitedBy + " allows"})
	}
	if o.ETA.Count > 0 {
		p.Figures = append(p.Figures, figure{"Estimate", fmt.Sprintf("%.2f", o.ETA.Median), "of the real wait, median"})
	}
	for _, kind := range o.Latency.named() {
		if kind.Count > 0 {
			p.Figures = append(p.Figures, figure{"p99 of " + kind.label, seconds(kind.P99), "p50 " + seconds(kind.P50)})
		}
	}
	marks := []mark{}
	for _, e := range o.Events {
		marks = append(marks, mark(e))
	}
	buyers := plot{Lines: []plotLine{{"Waiting buyers", ""}, {"Inside", ""}}, Values: make([][]*float64, 2), Marks: marks}
	admitted := plot{Lines: []plotLine{{"Admitted so far", ""}}, Values: make([][]*float64, 1), Marks: marks}
	for _, s := range o.Samples {
		buyers.Times = append(buyers.Times, s.At)
		buyers.Values[0] = append(buyers.Values[0], new(float64(s.Waiting)))
		buyers.Values[1] = append(buyers.Values[1], new(float64(s.Inside)))
		admitted.Values[0] = append(admitted.Values[0], new(float64(s.Admitted)))
	}
	admitted.Times = buyers.Times
	p.Plots = []plot{buyers, admitted}
	return p
}
