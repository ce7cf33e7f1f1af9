package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
	"github.com/ticketing-go/ticketing/bench/tables/internal/fpm"
)

const (
	apiPort         = 5290
	balancerAddress = "127.0.0.1:5290" // as in haproxy.cfg
	// patience bounds the start of a server, and one web request.
	patience     = 30 * time.Second
	pollInterval = 20 * time.Millisecond
)

// shop is a node in its own namespace, and PHP-FPM and perhaps HAProxy in that of this process.
type shop struct {
	settings
	dir            string
	page           string
	node, balancer *daemon.Process
	pool           *fpm.Pool
}

func (s *shop) start(ctx context.Context) (err error) {
	s.page, err = filepath.Abs("bench/tables/phpports/page.php")
	if err != nil {
		return err
	}
	token := rand.Text()
	address, err := s.startNode(ctx, token)
	if err != nil {
		return err
	}
	if s.haproxy {
		if err := s.startBalancer(ctx, address); err != nil {
			return err
		}
		address = balancerAddress
	}
	s.pool, err = fpm.Start(ctx, s.fpm, s.dir, s.workers, "TICKETING_URL=http://"+address, "TICKETING_CLIENT_TOKEN="+token)
	if err != nil {
		return err
	}
	return s.buy(ctx, 0)
}

// startNode returns the address of the API.
func (s *shop) startNode(ctx context.Context, token string) (string, error) {
	bin, err := daemon.Build(ctx, daemon.Product, s.dir)
	if err != nil {
		return "", err
	}
	lab := netlab.Attach(s.network, 1)
	address := net.JoinHostPort(lab.Host(0), strconv.Itoa(apiPort))
	env := []string{"HTTP_BIND=" + address, "CLIENT_TOKENS=" + token, daemon.InMemory}
	s.node, err = daemon.Start(daemon.Options{Bin: bin, Prefix: lab.Prefix(0), Env: env})
	if err != nil {
		return "", err
	}
	return address, awaitReady(ctx, s.node, address)
}

// startBalancer runs the shipped file, with the node in the place of every member.
func (s *shop) startBalancer(ctx context.Context, node string) error {
	shipped, err := os.ReadFile("deploy/haproxy.cfg")
	if err != nil {
		return err
	}
	file := filepath.Join(s.dir, "haproxy.cfg")
	edited := regexp.MustCompile(`(?m)^(\s*server \w+) \S+`).ReplaceAll(shipped, []byte("$1 "+node))
	if err := os.WriteFile(file, edited, 0o600); err != nil {
		return err
	}
	s.balancer, err = daemon.Start(daemon.Options{Bin: "haproxy", Args: []string{"-db", "-f", file}})
	if err != nil {
		return err
	}
	return awaitReady(ctx, s.balancer, balancerAddress)
}

func awaitReady(ctx context.Context, server *daemon.Process, address string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	for ctx.Err() == nil && server.Alive() {
		response, err := transport.RoundTrip(request)
		if err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		<-time.After(pollInterval)
	}
	return fmt.Errorf("%s is not ready:\n%s", address, server.Log())
}

// buy requests the page, which holds one seat.
func (s *shop) buy(ctx context.Context, seat int64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	body, err := s.pool.Get(ctx, s.page, fmt.Sprintf("seat=seat-%d", seat))
	if err == nil && body != "sold" {
		return fmt.Errorf("the page says %q", body)
	}
	return err
}

func (s *shop) kill() {
	if s.pool != nil {
		s.pool.Kill()
	}
	if s.balancer != nil {
		s.balancer.Kill()
	}
	if s.node != nil {
		s.node.Kill()
	}
}
