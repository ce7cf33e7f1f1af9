package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

const (
	token        = "the-token-of-the-client-benchmark" // also Redis's password
	permits      = 8
	seatsPerCart = 16
	seatMapLease = 30 * time.Minute

	caFile   = "ca.crt"
	certFile = "server.crt"
	keyFile  = "server.key"
)

var errBalancer = errors.New("deploy/haproxy.cfg has changed, so that the benchmark cannot adapt it")

// stage has the files, servers and drivers of one row.
type stage struct {
	dir     string
	server  string
	row     row
	trust   *tls.Config // nil without TLS
	drivers []driver    // ours and the peer's
	servers []*daemon.Process
	cluster *fleet.Fleet // nil until a column needs a follower
}

func (s *stage) path(name string) string { return filepath.Join(s.dir, name) }

// close stops the drivers first, so that none complains of a lost server.
func (s *stage) close() {
	for _, d := range s.drivers {
		d.stop()
	}
	for _, server := range s.servers {
		server.Kill()
	}
	if s.cluster != nil {
		s.cluster.Kill()
	}
	_ = os.RemoveAll(s.dir)
}

func (s *stage) startDrivers() (err error) {
	for _, library := range []string{s.row.ours, s.row.theirs} {
		var started driver
		if s.row.command == nil {
			started, err = s.newWebsite(library)
		} else {
			started, err = startProgram(s.row.command, library)
		}
		if err != nil {
			return err
		}
		s.drivers = append(s.drivers, started)
	}
	return nil
}

// startServers returns the addresses for our driver and for the peer's.
func (s *stage) startServers(ctx context.Context, where storage) (ours, theirs string, err error) {
	if s.row.tls && s.trust == nil {
		if err := s.issueCertificate(); err != nil {
			return "", "", err
		}
	}
	if where == viaFollower {
		ours, err = s.startFollower(ctx)
	} else {
		ours, err = s.startNode(ctx, where)
	}
	if err != nil {
		return "", "", err
	}
	theirs, err = s.startRedis(ctx, where)
	return ours, theirs, err
}

func (s *stage) issueCertificate() error {
	issuer := authority.New()
	cert, key := issuer.Files("server")
	s.trust = &tls.Config{RootCAs: issuer.Roots(), MinVersion: tls.VersionTLS13}
	return errors.Join(
		os.WriteFile(s.path(caFile), issuer.File(), 0o600),
		os.WriteFile(s.path(certFile), cert, 0o600),
		os.WriteFile(s.path(keyFile), key, 0o600),
	)
}

// startNode returns the address at which the row's client reaches a node that has the semaphore, and in memory the held seats.
func (s *stage) startNode(ctx context.Context, where storage) (string, error) {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return "", err
	}
	locks := daemon.Loopback(ports[0].Client)
	admin := daemon.Loopback(ports[0].Admin)
	settings := []string{"BIND=off", "ADMIN_BIND=" + admin, "CLIENT_TOKENS=" + token, "ADMIN_TOKEN=admin-" + token, daemon.InMemory}
	if s.row.lockProtocol {
		settings = append(settings, "BIND="+locks)
	}
	if where == onDisk {
		settings = append(settings, "DATA_DIR="+s.path("node"))
	}
	if s.row.tls {
		settings = append(settings, "TLS_CERT="+s.path(certFile), "TLS_KEY="+s.path(keyFile))
	}
	node, err := launch.Server(ctx, func(port int) (daemon.Options, error) {
		return daemon.Options{Bin: s.server, Env: append(settings, "HTTP_BIND="+daemon.Loopback(port))}, nil
	})
	if err != nil {
		return "", err
	}
	s.servers = append(s.servers, node)
	err = createSemaphore(ctx, admin)
	if err == nil && where == inMemory {
		err = s.holdSeats(ctx, node.Addr)
	}
	if err != nil {
		return "", fmt.Errorf("%w\n%s", err, node.Log())
	}
	switch {
	case s.row.lockProtocol:
		return locks, nil
	case s.row.tls:
		return s.startBalancer(ctx, node.Addr)
	}
	return node.Addr, nil
}

// heldSeats returns every second seat of the largest map.
func heldSeats() []string {
	var held []string
	for pair := range slices.Chunk(turn.Keys("map", mostSeats), 2) {
		held = append(held, pair[0])
	}
	return held
}

func (s *stage) holdSeats(ctx context.Context, address string) error {
	client, err := reservation.New(address, reservation.Options{Token: token, TLS: s.trust})
	if err != nil {
		return err
	}
	defer client.Close()
	for seats := range slices.Chunk(heldSeats(), seatsPerCart) {
		if _, err := client.Reserve(ctx, reservation.Request{Keys: seats, Lease: seatMapLease}); err != nil {
			return err
		}
	}
	return nil
}

func createSemaphore(ctx context.Context, address string) error {
	admin, err := reservation.NewAdmin(address, reservation.Options{Token: "admin-" + token})
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.SetSemaphore(ctx, turn.Semaphore, reservation.Controls{Capacity: new(permits)})
}

func (s *stage) startBalancer(ctx context.Context, member string) (string, error) {
	shipped, err := os.ReadFile("deploy/haproxy.cfg")
	if err != nil {
		return "", err
	}
	balancer, err := launch.Server(ctx, func(port int) (daemon.Options, error) {
		config, err := balancerConfig(string(shipped), daemon.Loopback(port), member, s.path(caFile))
		if err != nil {
			return daemon.Options{}, err
		}
		file := s.path(fmt.Sprintf("haproxy-%d.cfg", port))
		return daemon.Options{Bin: "haproxy", Args: []string{"-db", "-f", file}}, os.WriteFile(file, []byte(config), 0o600)
	})
	if err != nil {
		return "", err
	}
	s.servers = append(s.servers, balancer)
	return balancer.Addr, nil
}

// balancerConfig adapts the shipped file to one member with TLS. It fails rather than leave the address of another host in it.
func balancerConfig(shipped, listener, member, ca string) (string, error) {
	config := regexp.MustCompile(`(?m)^\s*server \w+[23] .*$`).ReplaceAllString(shipped, "")
	config = strings.NewReplacer(
		"127.0.0.1:5290", listener,
		"10.0.0.1:5290", member,
		"# default-server ssl", "default-server ssl",
		"/etc/ticketing/ca.crt", ca,
	).Replace(config)
	for _, server := range regexp.MustCompile(`(?m)^\s*server \S+ (\S+)`).FindAllStringSubmatch(config, -1) {
		if server[1] != member {
			return "", errBalancer
		}
	}
	return config, nil
}
