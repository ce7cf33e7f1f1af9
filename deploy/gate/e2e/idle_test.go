//go:build idle

package e2e

import (
	"testing"
	"time"
)

// This test takes over two minutes, so only scripts/nightly runs it.
func TestProxiesKeepAConnectionBetweenPolls(t *testing.T) {
	const longestPause = 2 * time.Minute // the longest hint, and the delay of a hidden tab's timer
	tabs := map[string]tab{}
	for name, f := range advisedFronts() {
		tabs[name] = startSale(t, f).connect(t)
		tabs[name].poll(t)
	}
	for _, tab := range tabs {
		tab.poll(t)
	}
	<-time.After(longestPause)
	for name, tab := range tabs {
		t.Run(name, func(t *testing.T) {
			if !tab.poll(t) {
				t.Error("the proxy closes the connection")
			}
		})
	}
}
