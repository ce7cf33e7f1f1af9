package browser

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/rehearse"
	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// clippedTexts lists the texts of charts that are cut short, or reach beyond what is visible.
const clippedTexts = `[...document.querySelectorAll('.chart text, .chart-legend > *')].filter(text => {
	const box = text.getBoundingClientRect()
	const svg = text.closest('svg')
	const clips = svg && getComputedStyle(svg).overflow !== 'visible'
	const frame = (clips ? svg : document.body).getBoundingClientRect()
	const isCutShort = text instanceof HTMLElement && text.scrollWidth > text.clientWidth
	return isCutShort || box.left < frame.left || box.right > frame.right
}).map(text => text.textContent)`

// The drill's report draws with the dashboard's charts.
func TestDrillReportFitsTheWindow(t *testing.T) {
	page := webdriver.Open(t, "about:blank")
	bin, err := server()
	if err != nil {
		t.Fatal(err)
	}
	o := rehearse.DrillDefaults()
	o.Stage = rehearse.Stage{Nodes: 1, Server: bin}
	o.Buyers, o.Sections, o.Conns, o.Over, o.Die = 100, 1, 10, 0, 0
	o.Hold = 5 * time.Millisecond // for wide labels, such as "400 ms"
	o.Output.Report = filepath.Join(t.TempDir(), "sale.html")
	if out, err := rehearse.Drill(t.Context(), o); out == nil {
		t.Fatal(err)
	}

	for _, width := range []int{400, 1100} {
		page.Load("file://" + o.Output.Report)
		page.Look(width, 900, "light")
		page.Await("[...document.querySelectorAll('.chart svg')].filter(svg => svg.viewBox.baseVal.width === svg.clientWidth).length === 4")

		var clipped []string
		page.Eval(clippedTexts, &clipped)
		if len(clipped) > 0 {
			t.Errorf("at %d px, these are clipped: %q", width, clipped)
		}
		var widths []int
		page.Eval("[...document.querySelectorAll('.chart-grid')].map(line => Math.round(line.getBBox().width))", &widths)
		if slices.Max(widths)-slices.Min(widths) > 1 {
			t.Errorf("at %d px, the charts have the widths %v", width, widths)
		}
	}
}
