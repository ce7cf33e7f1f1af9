package main

import (
	"fmt"
	"html"
	"math"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// The layout of the curves, in pixels.
const (
	panelWidth     = 256
	plotLeft       = 42
	plotWidth      = 192
	plotTop        = 76
	plotHeight     = 200
	legendKeyWidth = 48 // with its margins
	letterWidth    = 8
)

// curveFrame has the width, type and colors of paper.Bars.
const curveFrame = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 326" font-family="Inter, system-ui, sans-serif" font-size="14">
<style>
svg { --text: #5a5f64; --strong: #17191b; --grid: #e2e4e6; --peer: #85898e; --ours: #0b67b8 }
@media (prefers-color-scheme: dark) {
  svg { --text: #a0a4a8; --strong: #ececea; --grid: #34383c; --peer: #8a8f94; --ours: #5ba6ec }
}
text { fill: var(--text) } .title, .ours text { fill: var(--strong); font-weight: 600 } .x { text-anchor: middle } .y { text-anchor: end }
.grid { stroke: var(--grid) } .peer { color: var(--peer) } .ours { color: var(--ours) } .dashed { stroke-dasharray: 6 4 }
polyline { fill: none; stroke: currentColor; stroke-width: 2 } circle { fill: currentColor }
</style>
%s<text class="x" x="380" y="320">Arrivals, as a multiple of the capacity</text>
</svg>
`

// A panel draws one value of each point.
type panel struct {
	title string
	value func(point) float64
}

var panels = []panel{
	{"Orders per second", point.rate},
	{"Median time to answer, ms", func(p point) float64 { return p.answerMilliseconds(paper.Median) }},
	{"Served buyers overtaken, %", point.overtakenPercent},
}

// curveChart returns SVG. There must be a curve.
func curveChart(curves []curve) string {
	var svg strings.Builder
	left := 0
	for _, c := range curves {
		fmt.Fprintf(&svg, `<g class="%s" transform="translate(%d)"><polyline points="0,12 26,12"/><text x="32" y="17">%s</text></g>`+"\n",
			c.class(), left, html.EscapeString(c.name))
		left += legendKeyWidth + letterWidth*len(c.name)
	}
	for i, p := range panels {
		fmt.Fprintf(&svg, `<g transform="translate(%d)">`+"\n%s</g>\n", i*panelWidth, p.draw(curves))
	}
	return fmt.Sprintf(curveFrame, svg.String())
}

// draw starts the vertical axis at zero. The horizontal one is logarithmic.
func (p panel) draw(curves []curve) string {
	highest := 1.0
	for _, c := range curves {
		for _, at := range c.points {
			highest = max(highest, p.value(at))
		}
	}
	step := gridStep(highest)
	steps := math.Ceil(highest / step)
	points := curves[0].points
	least := points[0].multiple
	span := math.Log(max(points[len(points)-1].multiple/least, 2))
	x := func(at point) float64 { return plotLeft + plotWidth*math.Log(at.multiple/least)/span }
	y := func(value float64) float64 { return plotTop + plotHeight*(1-value/(steps*step)) }

	var svg strings.Builder
	fmt.Fprintf(&svg, `<text class="title" y="%d">%s</text>`+"\n", plotTop-20, p.title)
	for i := range int(steps) + 1 {
		value := float64(i) * step
		fmt.Fprintf(&svg, `<path class="grid" d="M%d %.1fh%d"/>`, plotLeft, y(value), plotWidth)
		fmt.Fprintf(&svg, `<text class="y" x="%d" y="%.1f">%.0f</text>`+"\n", plotLeft-7, y(value)+5, value)
	}
	for _, at := range points {
		fmt.Fprintf(&svg, `<text class="x" x="%.1f" y="%d">%v</text>`+"\n", x(at), plotTop+plotHeight+20, at.multiple)
	}
	for _, c := range curves {
		var corners []string
		fmt.Fprintf(&svg, `<g class="%s">`, c.class())
		for _, at := range c.points {
			corners = append(corners, fmt.Sprintf("%.1f,%.1f", x(at), y(p.value(at))))
			fmt.Fprintf(&svg, `<circle cx="%.1f" cy="%.1f" r="3"/>`, x(at), y(p.value(at)))
		}
		fmt.Fprintf(&svg, `<polyline points="%s"/></g>`+"\n", strings.Join(corners, " "))
	}
	return svg.String()
}

// gridStep returns a round whole number, of which at most five reach highest.
func gridStep(highest float64) float64 {
	for power := 1.0; ; power *= 10 {
		for _, step := range []float64{power, 2 * power, 5 * power} {
			if 5*step >= highest {
				return step
			}
		}
	}
}

// class gives a side the same look, whichever others are drawn.
func (c curve) class() string {
	class := "peer"
	if c.deployment.nodes > 0 {
		class = "ours"
	}
	if c.deployment.durable || c.method.Lock == job.Redis {
		class += " dashed"
	}
	return class
}
