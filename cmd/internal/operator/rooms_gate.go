package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// gatePatience is how long a gate may lag behind. It takes about a second to apply an edit or to
	// read a new semaphore.
	gatePatience = 5 * time.Second
	gatePoll     = 100 * time.Millisecond
)

// gateMetrics has the values of a gate's series, by their names with labels and without the prefix.
type gateMetrics map[string]float64

// gateAddresses returns where the gates have their metrics, or nothing if that is unknown.
func gateAddresses(t *target, given []string) []string {
	if len(given) > 0 || t.dataDir == "" {
		return given
	}
	access, err := gatedir.ReadAccess(t.dataDir)
	if err != nil || access.Metrics == "" {
		return nil
	}
	return []string{access.Metrics}
}

// askGates adds a problem for each gate that does not follow the calendar by the deadline, and a
// warning for each that cannot be asked.
func (r *seasonReport) askGates(ctx context.Context, addresses []string, deadline time.Time) {
	const unknown = "so it may have rejected the file or follow another text"
	if len(addresses) == 0 {
		r.addWarning("no gate was asked, " + unknown + "; pass each gate's --metrics address as --metrics")
	}
	for _, address := range addresses {
		metrics, err := r.awaitGate(ctx, address, deadline)
		disagreement := r.compareWith(metrics)
		switch {
		case err != nil:
			r.addWarning("the gate at %s cannot be asked, "+unknown+": %s", address, printable(err.Error()))
		case disagreement != "":
			r.addProblem("the gate at %s %s", address, disagreement)
		default:
			r.addOpenPaths(address, metrics)
		}
	}
}

// addOpenPaths only warns, because an event's first page may be open on purpose.
func (r *seasonReport) addOpenPaths(address string, metrics gateMetrics) {
	for i, room := range r.Rooms {
		isOpen := metrics[`room_paths_open{room="`+room.Room+`"}`] > 0
		if isOpen && room.State != roomEnded {
			r.Rooms[i].addWarning("the gate at %s lets anyone pass at a path of this room; narrow its --open", address)
		}
	}
}

// awaitGate returns the first metrics that agree with the report, or else those at the deadline.
func (r *seasonReport) awaitGate(ctx context.Context, address string, deadline time.Time) (gateMetrics, error) {
	for {
		metrics, err := readGateMetrics(ctx, address)
		if err != nil || r.compareWith(metrics) == "" || time.Now().After(deadline) {
			return metrics, err
		}
		if !pause.For(gatePoll, ctx.Done()) {
			return nil, ctx.Err()
		}
	}
}

// compareWith completes a sentence about a gate that disagrees with the report, or returns "".
func (r *seasonReport) compareWith(metrics gateMetrics) string {
	const copyAdvice = "if it reads a copy, give it the directory itself: /var/lib/ticketing-gate for the Debian service, " +
		"and in a container a mounted directory, never a single file"
	checksum, hasCalendar := metrics["rooms_checksum"]
	switch {
	case !hasCalendar:
		return "follows no calendar; start it with --rooms, and without --off or --observe"
	case metrics["rooms_stale"] != 0:
		return "has rejected its file, keeps its previous rooms, and may fail to restart; its log says why"
	case checksum != float64(r.checksum):
		return "follows another text than this file; check its --rooms; " + copyAdvice
	}
	for _, room := range r.Rooms {
		label := `{room="` + room.Room + `"}`
		serverUp, isListed := metrics["server_up"+label]
		switch {
		case room.State == roomEnded || !isListed: // it may have ended a moment ago
		case metrics["codes_stale"+label] != 0:
			return "has rejected a list of codes for " + room.Room + "; its log says why"
		case len(room.Problems) > 0 || room.Door == "":
		case metrics["codes"+label] != float64(room.Codes):
			return "has other codes for " + room.Room + "; " + copyAdvice
		case serverUp == 0:
			return "cannot read the semaphore " + room.Room + "; check its --ticketing, and that its client token allows that name"
		}
	}
	return ""
}

func readGateMetrics(ctx context.Context, address string) (gateMetrics, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: adminTimeout, Transport: &http.Transport{DialContext: dialAdmin, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	metrics := gateMetrics{}
	lines := bufio.NewScanner(io.LimitReader(response.Body, adminMax))
	for lines.Scan() {
		sample, isOfGate := strings.CutPrefix(lines.Text(), "ticketing_gate_")
		series, number, _ := strings.Cut(sample, " ")
		value, err := strconv.ParseFloat(number, 64)
		if isOfGate && err == nil {
			metrics[series] = value
		}
	}
	if lines.Err() == nil && len(metrics) == 0 {
		return nil, fmt.Errorf("the response (%s) has no metrics of a gate; give the address of its --metrics", response.Status)
	}
	return metrics, lines.Err()
}
