package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

var adminClient = &http.Client{Timeout: 10 * time.Second}

// openDoor does what `ticketing semaphore set` does. It leaves an existing sale alone, so that web servers can restart.
func (s *sale) openDoor(ctx context.Context) error {
	status, err := s.controlDoor(ctx, http.MethodGet, "", "")
	if status == http.StatusNotFound {
		openAt := "now"
		if s.openIn > 0 {
			openAt = "+" + s.openIn.String()
		}
		_, err = s.controlDoor(ctx, http.MethodPatch, "", fmt.Sprintf(`{"capacity":%d,"open_at":%q}`, s.capacity, openAt))
	}
	return err
}

// closeDoor does what `ticketing semaphore close` does: it tells the whole queue that the sale is over.
func (s *sale) closeDoor(ctx context.Context) error {
	_, err := s.controlDoor(ctx, http.MethodPost, "/close", `{"reason":"sold out"}`)
	return err
}

// controlDoor calls the admin API of the first member that can decide the request.
func (s *sale) controlDoor(ctx context.Context, method, action, body string) (status int, err error) {
	if s.capacity == 0 {
		return 0, nil
	}
	for _, address := range strings.Fields(strings.ReplaceAll(s.admin, ",", " ")) {
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}
		status, err = s.callAdmin(ctx, method, strings.TrimRight(address, "/")+"/semaphores/"+url.PathEscape(s.name)+action, body)
		if status != 0 && status < http.StatusInternalServerError {
			break
		}
	}
	return status, err
}

func (s *sale) callAdmin(ctx context.Context, method, target, body string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + s.adminToken}, "Content-Type": {"application/json"}}
	resp, err := adminClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %.200q", method, req.URL.Redacted(), resp.Status, text)
	}
	return resp.StatusCode, err
}
