// Package loadterms defines the terms of load reports and rates, on which a gate, a drill and the lock table must agree.
package loadterms

import "time"

const (
	// Interval is how often a reporter reports, and the time that a report is taken to cover.
	Interval = time.Second
	// Window is the time over which the brake sums reports.
	Window = 10 * time.Second
	// RollCallWindow is how long the leader lists a gate after its latest roll call.
	RollCallWindow = 3 * Interval
	// FailureWeight is how many times the threshold of slowness a request may take before it fails, and what a failure counts for.
	FailureWeight = 10

	// MinSlow is the lowest threshold of slowness.
	MinSlow = time.Millisecond
	// MaxSlow is the highest threshold of slowness.
	MaxSlow = time.Hour

	// MaxGrants is the most grants that a rate may allow in its second or minute.
	MaxGrants = 1_000_000
)
