package gate

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ticketing-go/ticketing/gate/calendar"
)

// roomLabel names the room in its metrics and in its lines of the log.
const roomLabel = "room"

var (
	roomsStale    = newDesc("rooms_stale", "Whether the file of rooms is broken, so that the previous rooms stay in force.")
	roomsChecksum = newDesc("rooms_checksum", "Checksum of the file of rooms that is in force.")

	roomOn               = newDesc("room_on", "Whether the room is on.", roomLabel)
	roomSemaphoreMissing = newDesc("room_semaphore_missing", "Whether the room lacks its semaphore, and so admits nobody.", roomLabel)
	roomOpensWhileOff    = newDesc("room_opens_while_off", "Whether the sale will miss its opening, because its room is off or its door is paused or closed.", roomLabel)
	roomPathsOpen        = newDesc("room_paths_open", "Whether the open list covers one of the room's paths.", roomLabel)
)

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(metricsPrefix+name, help, labels, nil)
}

// seasonCollector exports the state of the calendar, and the metrics of each room from the time it
// is listed until it ends.
type seasonCollector struct{ season *season }

// Describe implements prometheus.Collector. It describes nothing, because the rooms change, and
// their metrics have the names of those without a room.
func (seasonCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c seasonCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	plan, now := c.season.plan.Load(), c.season.base.cfg.Now()
	gauge(roomsStale, truth(c.season.stale.Load()))
	gauge(roomsChecksum, float64(plan.checksum))
	for row, r := range plan.remaining(now) {
		door, missing := doorOf(r)
		gauge(roomOn, truth(row.IsOn(now)), row.Name)
		gauge(roomSemaphoreMissing, truth(missing), row.Name)
		gauge(roomOpensWhileOff, truth(row.Obstacle(door, now) != calendar.NoObstacle), row.Name)
		gauge(roomPathsOpen, truth(slices.ContainsFunc(row.Paths, r.paths.OpensRoomPath)), row.Name)
		r.metrics.registry.Collect(out)
	}
}
