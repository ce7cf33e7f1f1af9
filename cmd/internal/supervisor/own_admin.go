package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
)

// SignInLink returns an address that opens the dashboard of the gate's own server with the admin
// token. It does not contain that token, works once, and expires. It fails if that server does not
// listen on loopback, where alone it accepts a link.
func (s *Supervisor) SignInLink(ctx context.Context) (string, error) {
	address, err := net.ResolveTCPAddr("tcp", s.own.admin)
	if err != nil {
		return "", err
	}
	if address.IP == nil || address.IP.IsUnspecified() {
		address.IP = net.IPv4(127, 0, 0, 1)
	}
	if !address.IP.IsLoopback() {
		return "", errors.New("a link signs in only on loopback, and --admin names another address")
	}
	var link struct {
		Path string `json:"path"`
	}
	if err := s.askOwn(ctx, http.MethodPost, "/sign-in/link", &link); err != nil {
		return "", err
	}
	return "http://" + address.String() + link.Path, nil
}

// hasAnySemaphore asks the gate's own server.
func (s *Supervisor) hasAnySemaphore(ctx context.Context) (bool, error) {
	var list struct {
		Semaphores []json.RawMessage `json:"semaphores"`
	}
	err := s.askOwn(ctx, http.MethodGet, "/semaphores?limit=1", &list)
	return len(list.Semaphores) > 0, err
}

// askOwn sends a request without a body to the admin API of the gate's own server.
func (s *Supervisor) askOwn(ctx context.Context, method, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, serverPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.own.admin+path, http.NoBody)
	if err != nil {
		return err
	}
	response, err := s.adminTransport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}
