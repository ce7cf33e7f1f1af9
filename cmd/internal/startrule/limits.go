package startrule

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// planLimits decides what --rate and --capacity mean for an existing door.
func (d *decision) planLimits() {
	door, rate, capacity := d.door, d.given.Controls.Rate, d.given.capacity()
	if rate != d.Earlier.Rate {
		d.Limits.Rate = rate
	}
	if capacity != d.Earlier.Capacity {
		d.Limits.Capacity = d.given.Controls.Capacity
	}

	if rate != "" && grantsPerMinute(rate) != grantsPerMinute(door.Rate) {
		d.noteLimit("rate", rate, cmp.Or(door.Rate, "unlimited"), d.Limits.Rate != "")
	}
	found := strconv.Itoa(door.Capacity)
	if capacity != "" && capacity != found {
		d.noteLimit("capacity", capacity, found, d.Limits.Capacity != nil)
	}
	isLeftOver := d.formerCapacity() == found || (capacity == "" && d.Earlier.Capacity != "")
	if isLeftOver && door.Capacity != DefaultCapacity {
		text := fmt.Sprintf("the capacity stays at %s, although --capacity is gone; to raise it, run", found)
		d.Notes = append(d.Notes, Note{text, []string{"set", "--capacity", strconv.Itoa(DefaultCapacity)}})
	}
}

// noteLimit describes a flag that differs from what the door had.
func (d *decision) noteLimit(name, given, found string, isApplied bool) {
	note := notef("the %s stays at %s, where an operator set it, because --%[1]s %[3]s has not changed since the last start", name, found, given)
	if isApplied {
		note = notef("--%s %s replaced the semaphore's %[1]s of %[3]s", name, given, found)
	}
	d.Notes = append(d.Notes, note)
}

// checkCapacity warns if the capacity, rather than --rate, will limit admission.
func (d *decision) checkCapacity() {
	capacity := cmp.Or(d.Schedule.Capacity, d.Limits.Capacity)
	if capacity == nil {
		capacity = &d.door.Capacity
	}
	rate, visit := d.given.Controls.Rate, d.given.Visit
	if visits := int(grantsPerMinute(rate) * visit.Minutes()); visits > *capacity {
		const slows = "--rate %s for a --visit of %v makes up to %d visits at a time, but the capacity is %d, and will slow admission"
		d.Notes = append(d.Notes, notef(slows, rate, visit, visits, *capacity))
	}
}

// grantsPerMinute returns 0 if the rate is unlimited or invalid.
func grantsPerMinute(rate string) float64 {
	grants, per, err := input.Rate(rate, locktable.MaxSemaphoreRate)
	if err != nil || grants == 0 {
		return 0
	}
	return float64(grants) * time.Minute.Seconds() / per.Seconds()
}
