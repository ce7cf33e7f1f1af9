package paper

import (
	"fmt"
	"html"
	"maps"
	"slices"
	"strings"
)

// Bar is one row of a chart.
type Bar struct {
	Name  string
	Value float64
	Ours  bool // drawn so that it is seen first
}

// Bars draws groups of bars as SVG: one scale a group, the longest bar first. It suits light and dark pages.
func Bars(groups map[string][]Bar) string {
	const width, left, row, right = 760, 210, 24, 90
	var b strings.Builder
	y := 0
	for _, title := range slices.Sorted(maps.Keys(groups)) {
		bars := slices.Clone(groups[title])
		slices.SortStableFunc(bars, func(a, b Bar) int { return int(b.Value) - int(a.Value) })
		fmt.Fprintf(&b, "<text class=\"title\" x=\"0\" y=\"%d\">%s</text>\n", y+17, html.EscapeString(title))
		y += row + 4
		for _, bar := range bars {
			class := "peer"
			if bar.Ours {
				class = "ours"
			}
			length := max(1.5, bar.Value/bars[0].Value*(width-left-right))
			fmt.Fprintf(&b, "<text class=\"%s name\" x=\"%d\" y=\"%d\">%s</text><rect class=\"%[1]s\" x=\"%[5]d\" y=\"%[6]d\" width=\"%.1[7]f\" height=\"15\"/>"+
				"<text class=\"%[1]s\" x=\"%.1[8]f\" y=\"%[3]d\">%[9]s</text>\n",
				class, left-10, y+14, html.EscapeString(bar.Name), left, y+2, length, left+length+7, short(bar.Value))
			y += row
		}
		y += 14
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="Inter, system-ui, sans-serif" font-size="14">
<style>
text { fill: #5a5f64 } .title { fill: #17191b; font-weight: 600 } .name { text-anchor: end } text.ours { fill: #17191b; font-weight: 600 }
rect.peer { fill: #a4a8ac } rect.ours { fill: #0b67b8 }
@media (prefers-color-scheme: dark) {
  text { fill: #a0a4a8 } .title, text.ours { fill: #ececea } rect.peer { fill: #63686d } rect.ours { fill: #5ba6ec }
}
</style>
%s</svg>
`, width, y, b.String())
}

// short writes a rate with three digits.
func short(v float64) string {
	if v < 1000 {
		return fmt.Sprintf("%.0f/s", v)
	}
	return fmt.Sprintf("%.3g k/s", v/1e3)
}
