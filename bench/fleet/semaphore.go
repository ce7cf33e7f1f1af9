package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/admin/answer"
)

// Semaphore calls the node's admin route /semaphores/PATH with the ADMIN_TOKEN of Options.Env, and returns the resulting state.
// Any goroutine may call it.
func (n *Node) Semaphore(method, path, body string) (s answer.Semaphore, err error) {
	r, err := http.NewRequest(method, "http://"+n.Admin+"/semaphores/"+path, strings.NewReader(body))
	if err != nil {
		return s, err
	}
	n.fleet.authorize(r)
	response, err := (&http.Client{Transport: probing.Transport, Timeout: 10 * time.Second}).Do(r)
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil || response.StatusCode == http.StatusNoContent:
		return s, err
	case response.StatusCode != http.StatusOK:
		return s, n.wrap(fmt.Errorf("%s %s: %s: %s", method, r.URL.Path, response.Status, text))
	}
	err = json.Unmarshal(text, &s)
	return s, err
}

// Term returns the node's current Raft term.
func (n *Node) Term() (uint64, error) {
	s, err := n.status()
	return s.Term, err
}

// HTTPRequests counts the requests to the HTTP API since each node's start, and those that were
// served directly. It leaves out nodes that do not respond, or whose release does not count them.
func (f *Fleet) HTTPRequests() (all, direct int) {
	sums := map[string]float64{}
	for _, n := range f.Nodes {
		page, _, _ := n.get("/metrics")
		for line := range strings.Lines(string(page)) {
			name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			value, _ := strconv.ParseFloat(text, 64)
			sums[name] += value
		}
	}
	return int(sums["ticketing_http_requests_total"]), int(sums["ticketing_http_direct_requests_total"])
}
