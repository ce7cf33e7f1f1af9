// Package chart holds the chart module that all pages of this project draw with: the dashboard, and the reports of drills.
// It decides how lines over time look, and refuses to know what they count. A page links or includes Script, an ES module, and
// Style; chart.js says how it is called.
package chart

import _ "embed"

// Script is chart.js, which exports the class Chart. Inside one HTML file it can stand in a script of type module, in front of
// the page's own lines.
//
//go:embed chart.js
var Script string

// Style is chart.css: the looks, in the colours of the page.
//
//go:embed chart.css
var Style string
