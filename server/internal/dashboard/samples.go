package dashboard

import "github.com/ticketing-go/ticketing/internal/locktable"

// MaxSamples is how many semaphores a Row follows. The page samples any other itself, while it is open.
const MaxSamples = 5

// Sample is a semaphore at the end of a Row's second. Its counters are replicated totals, so they continue through a failover.
type Sample struct {
	Name    string `json:"name"`
	Waiting int    `json:"waiting,omitempty"`
	Held    int    `json:"held,omitempty"`
	Offered int    `json:"offered,omitempty"`

	Granted      uint64 `json:"granted,omitempty"`
	MissedOffers uint64 `json:"missed_offers,omitempty"`
	Arrived      uint64 `json:"arrived,omitempty"` // this and Admitted are 0 before locktable.FormatBuyers
	Admitted     uint64 `json:"admitted,omitempty"`

	WaitTooLong uint64 `json:"wait_too_long,omitempty"` // not replicated: each leader counts from 0
}

// Samples holds up to MaxSamples samples, followed by zero values. It is an array so that Numbers stays comparable.
type Samples [MaxSamples]Sample

// SamplesOf samples the first MaxSamples of views.
func SamplesOf(views []locktable.SemaphoreView) (samples Samples) {
	for i := range min(len(views), MaxSamples) {
		v := &views[i]
		samples[i] = Sample{
			Name: v.Name, Waiting: v.Waiting, Held: v.Held, Offered: v.Offered,
			Granted: v.Granted, MissedOffers: v.MissedOffers, Arrived: v.Funnel.Arrived, Admitted: v.Funnel.Admitted, WaitTooLong: v.WaitTooLong,
		}
	}
	return samples
}

func (s *Samples) list() (used []Sample) {
	for _, sample := range s {
		if sample.Name != "" {
			used = append(used, sample)
		}
	}
	return used
}
