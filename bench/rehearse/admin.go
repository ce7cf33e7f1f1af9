package rehearse

import (
	"context"
	"crypto/tls"
	"net/http"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/adminclient"
)

// authorizeAdmin adds the admin token to r, if there is one. A caller with TLS never leaves its host in plain text.
func authorizeAdmin(r *http.Request, trust *tls.Config, token string) error {
	if trust != nil {
		if err := adminclient.CheckEncrypted(r.URL); err != nil {
			return err
		}
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

// adminClient returns a client like c for requests with the admin token.
func adminClient(c *http.Client, acceptsPlain bool) *http.Client {
	protected := *c
	if !acceptsPlain {
		protected.Transport = adminclient.Protect(c.Transport.(*http.Transport))
	}
	return &protected
}

// metricsReader reads the metrics of one node. It is not safe for concurrent use.
type metricsReader struct {
	address string // host:port or a URL; a URL once the node has responded
	token   string
	trust   *tls.Config // nil without TLS
	client  *http.Client
}

func newMetricsReader(address, token string, trust *tls.Config, acceptsPlain bool) *metricsReader {
	client := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: trust, DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       adminTimeout,
	}
	return &metricsReader{address: address, token: token, trust: trust, client: adminClient(client, acceptsPlain)}
}

func (m *metricsReader) read(ctx context.Context) (daemon.Metrics, error) {
	findURL := adminclient.BaseURL
	if m.trust != nil {
		findURL = adminclient.StrictBaseURL
	}
	base, err := findURL(ctx, m.address, m.client.Do)
	if err != nil {
		return nil, err
	}
	m.address = base
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/metrics", http.NoBody)
	if err != nil {
		return nil, err
	}
	if err := authorizeAdmin(request, m.trust, m.token); err != nil {
		return nil, err
	}
	return daemon.ScrapeWith(m.client, request)
}
