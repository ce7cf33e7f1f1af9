package recovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/settings"
)

const (
	dialTimeout     = 5 * time.Second
	maxRefusalBytes = 1 << 10
	// silenceTimeout is how long a node may send nothing.
	silenceTimeout = 30 * time.Second
)

var (
	errNoToken  = errors.New("--from needs the admin token in ADMIN_TOKEN_FILE or TICKETING_ADMIN_TOKEN")
	errNoRoute  = errors.New("it sends no backups: name the admin listener of a node, or run `ticketingd backup DIR DEST` on its host")
	errTransfer = errors.New("the transfer failed")
)

// downloader reads data directories from admin listeners.
type downloader struct {
	transport http.RoundTripper // without an http.Client, so no redirect is followed
	token     string
	needsTLS  bool
}

func variable(name string) string { return settings.Variable(os.LookupEnv, name) }

// newDownloader reads the same variables as the commands of `ticketing`.
func newDownloader(serverName string, silence time.Duration, errs io.Writer) (*downloader, error) {
	token, warning, err := adminclient.Token(os.LookupEnv)
	if err != nil {
		return nil, fmt.Errorf("ADMIN_TOKEN_FILE: %w", err)
	}
	if warning != "" {
		fmt.Fprintln(errs, "warning:", warning)
	}
	if token == "" {
		return nil, errNoToken
	}
	trust, err := client.Trust(variable("TICKETING_TLS"))
	if err != nil {
		return nil, fmt.Errorf("TICKETING_TLS: %w", err)
	}
	config := cmp.Or(trust, new(tls.Config))
	config.ServerName = serverName
	transport := &http.Transport{DialContext: impatientDialer{silence}.dial, TLSClientConfig: config, DisableKeepAlives: true}
	d := &downloader{transport: transport, token: token, needsTLS: trust != nil || serverName != ""}
	if !adminclient.AcceptsPlain(variable("TICKETING_TLS")) {
		d.transport = adminclient.Protect(transport)
	}
	return d, nil
}

// download copies the tar archive of a node to w. node is host:port or a URL.
func (d *downloader) download(ctx context.Context, node string, w io.Writer) error {
	base, err := d.baseURL(ctx, node)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/backup", http.NoBody)
	if err != nil {
		return err
	}
	if d.needsTLS {
		if err := adminclient.CheckEncrypted(request.URL); err != nil {
			return err
		}
	}
	request.Header.Set("Authorization", "Bearer "+d.token)
	response, err := d.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, maxRefusalBytes)) // the status suffices
		return fmt.Errorf("status %d: %q", response.StatusCode, strings.TrimSpace(string(reason)))
	}
	if response.Header.Get("Content-Type") != "application/x-tar" {
		return errNoRoute
	}
	if _, err := io.Copy(w, response.Body); err != nil {
		return fmt.Errorf("%w: %w", errTransfer, err)
	}
	return nil
}

func (d *downloader) baseURL(ctx context.Context, node string) (string, error) {
	find := adminclient.BaseURL
	if d.needsTLS {
		find = adminclient.StrictBaseURL
	}
	base, err := find(ctx, node, d.transport.RoundTrip)
	if err != nil {
		return "", fmt.Errorf("no admin listener responds: %w; check that the node runs, and that --from has its %s", err, input.AdminPortName)
	}
	return base, nil
}

// impatientConn fails a read that takes longer than timeout.
type impatientConn struct {
	net.Conn
	timeout time.Duration
}

type impatientDialer struct{ timeout time.Duration }

func (d impatientDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return impatientConn{conn, d.timeout}, nil
}

func (c impatientConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.timeout)) // Read reports a closed connection
	return c.Conn.Read(b)
}
