package server

import (
	"net"

	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// listenHTTP creates the HTTP API. A node without HTTP_BIND has one too, for the requests that other members forward.
func (s *Server) listenHTTP(loops int) error {
	cfg := httpapi.Config{
		Addr: s.settings.HTTPBind, Clients: httpClients(s.settings.Clients), Hosts: []string{s.settings.NodeName},
		MaxLease: s.settings.MaxReservationLease, Ready: s.serving, Log: s.log, Standard: s.settings.HTTPStandard,
	}
	hasLog := s.settings.Clustered() || s.settings.PersistAll
	cfg.BusyPoll = s.settings.BusyPoll && !hasLog // a poll could delay the commits of others
	for _, at := range []string{s.settings.HTTPBind, s.settings.Advertise} {
		if host, _, err := net.SplitHostPort(at); err == nil && host != "" {
			cfg.Hosts = append(cfg.Hosts, host)
		}
	}
	if s.certs != nil {
		cfg.TLS = s.certs.ServerConfig()
	}
	if cfg.Addr != "" {
		cfg.Connections = s.shareDescriptors(loops)
	}
	api, err := httpapi.Listen(cfg, &reservations{server: s})
	if err != nil {
		return claimError(cfg.Addr, err)
	}
	s.api = api
	s.api.SetLeader(httpapi.Leader{Self: !s.settings.Clustered()})
	return nil
}

// shareDescriptors returns the connection limit of the HTTP API. Under a tight descriptor limit the API gets half, and
// MaxConnections is lowered to the rest.
func (s *Server) shareDescriptors(loops int) int {
	if len(s.settings.Listeners()) == 0 {
		s.settings.MaxConnections = 1 // the least that the event loops accept
	}
	locks := s.settings.MaxConnections
	room := eventloop.ConnectionRoom(locks+httpapi.MaxConnections, loops)
	api := max(1, min(httpapi.MaxConnections, max(room-locks, room/2)))
	if room-api < locks {
		s.settings.MaxConnections = max(1, room-api)
		s.log.Warn("the open file limit restricts connections; raise ulimit -n", "max_connections", s.settings.MaxConnections, "http_connections", api)
	} else if api < httpapi.MaxConnections { // watchRefusals warns once it matters
		s.log.Info("the open file limit (ulimit -n) sets the number of HTTP connections", "http_connections", api)
	}
	return api
}

func httpClients(given []settings.Client) (clients []httpapi.Client) {
	for _, c := range clientsOf(given) {
		clients = append(clients, httpapi.Client{Token: c.Token, Name: c.Name, Prefixes: c.Prefixes, Retired: c.Retired})
	}
	return clients
}
