package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/cmd/internal/supervisor"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/connlimit"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/systemd"
)

// occupantTimeout is how long the check waits to learn which program has a port.
const occupantTimeout = 2 * time.Second

// maxOccupantBytes is how much the check reads of that program's response.
const maxOccupantBytes = 1 << 20

// checkGate is --check-config. It fails where runGate would, but binds nothing and changes nothing.
func (w *World) checkGate(ctx context.Context, f *gateFlags) error {
	if f.config.Mode == gate.Enforce {
		cfg, err := w.supervisorConfig(f)
		if err != nil {
			return exit{err, exitUsage}
		}
		f.config.Secrets, err = supervisor.Check(ctx, cfg)
		if err != nil {
			return supervisorError(err)
		}
	} else {
		f.config.Secrets = w.secretsWithoutRoom(f)
	}
	w.warnOfReplacedSecret(f)
	g, err := gate.New(f.config, nil)
	if err != nil {
		return exit{err, exitUsage}
	}
	room, err := w.checkAddresses(ctx, f)
	if err != nil {
		return err
	}
	if err := w.probeShop(ctx, g, f.config.Shop, room); err != nil {
		return err
	}
	for _, note := range systemd.UnreadableFiles(input.Path(f.dataDir), f.lists()...) {
		w.warnf("%s", note)
	}
	fmt.Fprintln(w.Out, "configuration is valid")
	return nil
}

// lists returns the paths of the calendar and the lists of codes. Some may be empty.
func (f *gateFlags) lists() []string {
	paths := []string{f.config.Codes, f.config.Staff, f.config.Rooms}
	if f.config.Rooms == "" || f.config.Mode != gate.Enforce {
		return paths
	}
	now := time.Now()
	if rooms, err := calendar.Read(f.config.Rooms, now); err == nil {
		for _, room := range rooms.Remaining(now) {
			paths = append(paths, room.Codes)
		}
	}
	return paths
}

// checkAddresses returns the room's address if the gate could open all its ports.
func (w *World) checkAddresses(ctx context.Context, f *gateFlags) (*net.TCPAddr, error) {
	flags := []struct{ name, value string }{{"--listen", f.listen}, {"--metrics", f.metrics}, {"--admin", f.admin}}
	servesAdmin := f.config.Mode == gate.Enforce && f.cluster == "" && f.admin != ""
	if !servesAdmin {
		flags = flags[:2]
	}
	var addresses []*net.TCPAddr
	for _, flag := range flags {
		address, err := connlimit.CheckAddress(input.Address(flag.value, -1))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag.name, err)
		}
		for i, earlier := range addresses {
			if overlap(address, earlier) {
				return nil, fmt.Errorf("%s and %s have the same port, %d", flags[i].name, flag.name, address.Port)
			}
		}
		addresses = append(addresses, address)
	}
	room, metrics := addresses[0], addresses[1]
	inRoom := findOccupant(ctx, room, "/.gate/health", hasGateHeader)
	if inRoom == otherWebServer {
		return nil, fmt.Errorf("--listen: another program serves %s", room)
	}
	if inRoom == unknownProgram {
		w.warnf("--listen: another program seems to listen on %s", room)
	}
	if findOccupant(ctx, metrics, "/metrics", hasGateMetrics) != noneOrGate {
		w.warnf("--metrics: another program seems to listen on %s", metrics)
	}
	if servesAdmin && f.movesAdminToTakenPort(addresses[2]) {
		return nil, fmt.Errorf("--admin: another program listens on %s", addresses[2])
	}
	return room, nil
}

func overlap(a, b *net.TCPAddr) bool {
	return a.Port != 0 && a.Port == b.Port && (isWildcard(a) || isWildcard(b) || a.IP.Equal(b.IP))
}

func isWildcard(a *net.TCPAddr) bool { return a.IP == nil || a.IP.IsUnspecified() }

// occupant is what has a port. A gate is taken for the one that a restart replaces.
type occupant int

const (
	noneOrGate occupant = iota
	otherWebServer
	unknownProgram // accepts connections, but gives no HTTP response in time
)

// findOccupant requests path, and lets isGate judge the response.
func findOccupant(ctx context.Context, address *net.TCPAddr, path string, isGate func(*http.Response) bool) occupant {
	ctx, cancel := context.WithTimeout(ctx, occupantTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address.String()+path, http.NoBody)
	if err != nil || !accepts(address) {
		return noneOrGate
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return unknownProgram
	}
	defer response.Body.Close()
	if isGate(response) {
		return noneOrGate
	}
	return otherWebServer
}

func hasGateHeader(response *http.Response) bool { return response.Header.Get("Ticketing-Gate") != "" }

func hasGateMetrics(response *http.Response) bool {
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxOccupantBytes)) // a part is enough
	return bytes.Contains(body, []byte("ticketing_gate_"))
}

// movesAdminToTakenPort reports whether a gate runs on the data directory with another admin port, and
// this one accepts connections.
func (f *gateFlags) movesAdminToTakenPort(admin *net.TCPAddr) bool {
	running, accessErr := gatedir.ReadAccess(f.dataDir)
	current, addressErr := net.ResolveTCPAddr("tcp", running.Admin)
	if f.dataDir == "" || errors.Join(accessErr, addressErr) != nil || current.Port == admin.Port {
		return false
	}
	return accepts(admin)
}

func accepts(address *net.TCPAddr) bool {
	if address.Port == 0 {
		return false
	}
	conn, err := net.DialTimeout("tcp", address.String(), occupantTimeout)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
