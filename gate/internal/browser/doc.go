// Package browser tests the gate's page, its script and the ways in which shops load pages, in Chromium.
// With SCREENSHOTS=DIR, the tests save a picture of every state.
package browser
