package fleet

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// Semaphore calls the node's admin route /semaphores/PATH with the ADMIN_TOKEN of Options.Env, and returns the resulting state.
// Any goroutine may call it.
func (n *Node) Semaphore(method, path, body string) (s answer.Semaphore, err error) {
	patient := &http.Client{Transport: probing.Transport, Timeout: 10 * time.Second}
	text, status, err := n.ask(patient, method, "/semaphores/"+path, body)
	switch {
	case err != nil || status == http.StatusNoContent:
		return s, err
	case status != http.StatusOK:
		return s, n.wrap(fmt.Errorf("%s /semaphores/%s: %d %s: %s", method, path, status, http.StatusText(status), text))
	}
	err = json.Unmarshal(text, &s)
	return s, err
}

// Term returns the node's current Raft term.
func (n *Node) Term() (uint64, error) {
	s, err := n.status()
	return s.Term, err
}
