package fleet

import "github.com/ticketing-go/ticketing/bench/daemon"

// Metrics scrapes the node, with the ADMIN_TOKEN of Options.Env.
func (n *Node) Metrics() (daemon.Metrics, error) { return daemon.Scrape(n.Admin, n.fleet.adminToken()) }

// HTTPRequests counts the requests to the HTTP API since each node's start, and those that were
// served directly. It leaves out nodes that do not respond, or whose release does not count them,
// so two zeros prove nothing.
func (f *Fleet) HTTPRequests() (all, direct int) {
	for _, n := range f.Nodes {
		metrics, err := n.Metrics()
		if err != nil {
			continue
		}
		all += int(metrics["ticketing_http_requests_total"])
		direct += int(metrics["ticketing_http_direct_requests_total"])
	}
	return all, direct
}
