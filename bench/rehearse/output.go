package rehearse

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/sys/unix"
)

// Output says where the outcome goes.
type Output struct {
	Text       *os.File // progress and outcome, for people; nil: nowhere. Progress moves where this is a terminal
	JSON       string   // file; "-": standard output; empty: none
	Histograms string   // file for the raw HDR histograms, as a histogram log (V2)
	Report     string   // file for the report, one page of HTML
}

// progress shows how things stand.
type progress interface {
	// show takes how much is done, what there is to say, and the seconds since the beginning.
	show(done int, words string, at float64)
	end()
}

// progress is a bar in a terminal, with the label that label makes of what is done, and a line a second elsewhere.
func (o *Output) progress(total int, label func(done int) string) progress {
	switch {
	case o.Text == nil:
		return silent{}
	case isTerminal(o.Text):
		return newBar(o.Text, total, label)
	}
	return &lines{out: o.Text, total: total, label: label}
}

// isTerminal says whether a file has the size of a window.
func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

type silent struct{}

func (silent) show(int, string, float64) {}
func (silent) end()                      {}

// lines prints one each second.
type lines struct {
	out   io.Writer
	total int
	label func(done int) string
	last  float64
}

func (l *lines) show(done int, words string, at float64) {
	if at-l.last < 1 && done < l.total {
		return
	}
	l.last = at
	fmt.Fprintf(l.out, "%5.0f s  %s  %s\n", at, l.label(done), words)
}

func (l *lines) end() {}

// bar moves in a terminal.
type bar struct {
	all   *mpb.Progress
	bar   *mpb.Bar
	texts chan string // the latest one: the bar draws on a goroutine of its own
}

func newBar(out io.Writer, total int, label func(done int) string) *bar {
	b := &bar{all: mpb.New(mpb.WithOutput(out), mpb.WithWidth(64)), texts: make(chan string, 1)}
	text := ""
	latest := func(w io.Writer, _ decor.Statistics) error {
		select {
		case text = <-b.texts:
		default:
		}
		_, err := fmt.Fprintln(w, text)
		return err
	}
	b.bar = b.all.AddBar(int64(total),
		mpb.PrependDecorators(decor.Any(func(s decor.Statistics) string { return label(int(s.Current)) }, decor.WCSyncWidth)),
		mpb.AppendDecorators(decor.Percentage(decor.WC{W: 5}), decor.Name("  left "), decor.AverageETA(decor.ET_STYLE_MMSS)),
		mpb.BarExtender(mpb.BarFillerFunc(latest), false))
	return b
}

func (b *bar) show(done int, words string, _ float64) {
	select {
	case <-b.texts: // not drawn yet, and old now
	default:
	}
	b.texts <- words
	b.bar.SetCurrent(int64(done))
}

func (b *bar) end() {
	b.bar.Abort(false) // it does nothing to a bar that is full
	b.all.Wait()
}

// check finds out which file cannot be written, before what is to be written has taken its time.
func (o *Output) check() error {
	for _, name := range []string{o.JSON, o.Histograms, o.Report} {
		if name == "" || name == "-" {
			continue
		}
		_, isNew := os.Stat(name)
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrOptions, err)
		}
		f.Close()
		if isNew != nil {
			_ = os.Remove(name)
		}
	}
	return nil
}

// drillOutcome is an Outcome or a RoomOutcome.
type drillOutcome interface {
	Text() string
	page() page
}

// write writes the outcome to all places that were asked for. A waiting room has no histograms.
func (o *Output) write(out drillOutcome) (err error) {
	if o.Text != nil {
		_, err = io.WriteString(o.Text, out.Text())
	}
	if o.JSON != "" {
		err = errors.Join(err, writeJSON(o.JSON, out))
	}
	if sale, ok := out.(*Outcome); ok && o.Histograms != "" {
		err = errors.Join(err, writeHistograms(o.Histograms, sale.Taken, map[string]*hdrhistogram.Histogram{"wait": sale.waits}))
	}
	if o.Report != "" {
		err = errors.Join(err, writeReport(o.Report, out.page()))
		if err == nil && o.Text != nil {
			fmt.Fprintf(o.Text, "\nReport: %s\n", o.Report)
		}
	}
	return err
}

func writeJSON(file string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if file == "-" {
		_, err = os.Stdout.Write(text)
		return err
	}
	return os.WriteFile(file, text, 0o644)
}

// writeHistograms writes a log that the tools of HdrHistogram read. Values are nanoseconds.
func writeHistograms(file string, taken time.Time, all map[string]*hdrhistogram.Histogram) error {
	var text strings.Builder
	log := hdrhistogram.NewHistogramLogWriter(&text)
	if err := errors.Join(log.OutputLogFormatVersion(), log.OutputStartTime(taken.UnixMilli()), log.OutputLegend()); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h := all[name]
		h.SetTag(name)
		h.SetStartTimeMs(taken.UnixMilli())
		h.SetEndTimeMs(taken.UnixMilli())
		if err := log.OutputIntervalHistogram(h); err != nil {
			return err
		}
	}
	return os.WriteFile(file, []byte(text.String()), 0o644)
}

// say prints a line for people, unless it is empty.
func (o *Output) say(line string) {
	if line != "" && o.Text != nil {
		fmt.Fprintln(o.Text, line)
	}
}
