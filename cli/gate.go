package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/gate"
	"github.com/ticketing-go/ticketing/internal/input"
)

// shopProbeTimeout bounds the one connection with which a starting gate checks --shop.
const shopProbeTimeout = 5 * time.Second

// gateBallastBytes are allocated and never touched. A gate's live heap is so small that the collector would otherwise run after every
// few hundred requests, and a higher GOGC would multiply the memory of many connections too.
const gateBallastBytes = 32 << 20

const gateHelp = `Puts a waiting room in front of a shop that needs no change. Buyers wait on a page of the gate, and are let in at --rate, in order.

The gate starts its own ticketingd unless --ticketing names a cluster. Any number of gates can share a cluster and a semaphore if
they have the same TICKETING_GATE_SECRET. To rotate it, give two, as NEW,OLD. The gate also reads TICKETING_CLIENT_TOKEN,
TICKETING_ADMIN_TOKEN and TICKETING_TLS.

Payment webhooks, assets and staff pages must be on the open list, or they wait too. Try the list with --observe first.
Patterns are Go regular expressions that match the decoded path from its start.`

type gateFlags struct {
	config                                      gate.Config
	listen, metrics, template                   string
	forwardAuth, observe, off                   bool
	cluster, admin, dataDir, program            string
	secretFile, clientTokenFile, adminTokenFile string
	controls                                    reservation.Controls
}

func (w *World) gateCommand() *cobra.Command {
	f := gateFlags{config: gate.Config{Visit: gate.DefaultVisit, MaxConnections: gate.DefaultMaxConnections}}
	c := &cobra.Command{
		Use: "gate", Short: "Put a waiting room in front of a web shop", Long: gateHelp, GroupID: "sale", Args: cobra.NoArgs,
		Example: "  ticketing gate --shop http://127.0.0.1:8345 --rate 5/s\n" +
			"  ticketing gate --shop http://127.0.0.1:8345 --preset pretix --ticketing 10.0.0.1:5226,10.0.0.2:5226 --semaphore door",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.complete(); err != nil {
				return exit{err, exitUsage}
			}
			ctx, cancel := interruptible(c.Context())
			defer cancel()
			context.AfterFunc(ctx, cancel) // a second signal ends the program at once
			if err := w.runGate(ctx, &f); ctx.Err() == nil {
				return err
			}
			return nil
		},
	}
	set, cfg := c.Flags(), &f.config
	set.SortFlags = false
	set.StringVar(&cfg.Shop, "shop", "", "`URL` of the shop: scheme, host and port")
	set.BoolVar(&f.forwardAuth, "forward-auth", false, "run without --shop, for a proxy that asks /.gate/check")
	set.StringVar(&f.listen, "listen", "127.0.0.1:8080", "`host:port` for browsers or the front proxy")
	set.StringVar(&f.controls.Rate, "rate", "", "`rate` of admission, such as 5/s or 100/m, or unlimited")
	set.Func("capacity", "most visits at a time, a `number` (default 50000 for a new semaphore)", func(s string) error {
		f.controls.Capacity = new(int)
		return input.SetCount(f.controls.Capacity, s)
	})
	set.Var((*seconds)(&cfg.Visit), "visit", "how long a permit lasts after the buyer's last request")
	set.Var((*seconds)(&cfg.MaxVisit), "max-visit", "longest visit, counted from admission (default 1h, or --visit if that is longer)")
	set.StringArrayVar(&cfg.Open, "open", nil, "paths that need no admission, a `regexp`; repeatable")
	set.StringVar(&cfg.Preset, "preset", "", "add the open list of a known `shop`: pretix")
	set.StringArrayVar(&cfg.Protect, "protect", nil, "restrict the room to these paths, a `regexp`; repeatable")
	set.StringVar(&cfg.Done, "done", "", "path and query of the thank-you page, which frees the permit, a `regexp`")
	set.BoolVar(&f.observe, "observe", false, "forward everything, and log what would have been refused; needs no server")
	set.BoolVar(&f.off, "off", false, "forward everything; needs no server")
	set.StringVar(&cfg.Title, "title", "", "`text` at the top of the waiting page")
	set.StringVar(&f.template, "template", "", "Go html/template `file` that replaces the page or some of its blocks")
	set.StringVar(&f.dataDir, "data-dir", "", "`directory` that keeps the queue and the secret across restarts")
	set.StringVar(&f.program, "ticketingd", "", "server `program` (default ticketingd in this program's directory, or in PATH)")
	set.StringVar(&f.cluster, "ticketing", "", "use an existing cluster: its HTTP_BIND addresses, `host:port,...`")
	set.StringVar(&cfg.Semaphore, "semaphore", "door", "`name` of the room's semaphore")
	set.StringVar(&f.admin, "admin", "", "with --ticketing: its admin listeners, `host:port,...`, for --rate and --capacity; otherwise where to serve the dashboard")
	set.StringVar(&f.secretFile, "secret-file", "", "`file` with the secret that signs cookies (or TICKETING_GATE_SECRET)")
	set.StringVar(&f.clientTokenFile, "client-token-file", "", "with --ticketing: `file` with the client token (or TICKETING_CLIENT_TOKEN)")
	set.StringVar(&f.adminTokenFile, "admin-token-file", "", "`file` with the admin token (or TICKETING_ADMIN_TOKEN)")
	set.StringVar(&f.metrics, "metrics", "127.0.0.1:0", "`host:port` for /metrics, /healthz and /readyz; port 0 picks a free one")
	set.Var(countFlag[int]{&cfg.MaxConnections}, "max-connections", "most connections of browsers at a time")
	return c
}

// complete checks the flags that package gate does not see, and derives the rest of its configuration.
func (f *gateFlags) complete() error {
	switch {
	case f.config.Shop == "" && !f.forwardAuth:
		return errors.New("give the shop's address, as in --shop http://127.0.0.1:8345, or --forward-auth")
	case f.config.Shop != "" && f.forwardAuth:
		return errors.New("use --shop or --forward-auth, not both; a gate with --shop also answers /.gate/check")
	case f.cluster != "" && f.program != "":
		return errors.New("use --ticketing or --ticketingd, not both")
	case f.config.Visit == 0, f.config.MaxConnections == 0:
		return errors.New("--visit and --max-connections must be above 0")
	case f.off:
		f.config.Mode = gate.Off
	case f.observe:
		f.config.Mode = gate.Observe
	}
	if f.template == "" {
		return nil
	}
	source, err := input.ReadText(input.Path(f.template))
	if err != nil {
		return fmt.Errorf("--template: %w", err)
	}
	if input.Trim(source) == "" {
		return fmt.Errorf("--template: %s is empty", f.template)
	}
	f.config.Template = source
	return nil
}

func (w *World) runGate(ctx context.Context, f *gateFlags) error {
	f.config.Log = slog.New(slog.NewTextHandler(w.Errs, nil))
	server := &gateServer{world: w, flags: f, log: f.config.Log}
	if f.config.Mode == gate.Enforce {
		if err := server.configure(); err != nil {
			return exit{err, exitUsage}
		}
	}
	g, err := gate.New(f.config, server.client)
	if err != nil {
		return exit{err, exitUsage}
	}
	listeners, err := g.Listen(input.Address(f.listen, -1), input.Address(f.metrics, -1))
	if err != nil {
		return err
	}
	defer listeners.Room.Close()
	defer listeners.Monitoring.Close()
	if err := w.probeShop(ctx, f.config.Shop, listeners.Room.Addr()); err != nil {
		return err
	}

	if f.config.Mode == gate.Enforce {
		defer server.stop()
		if err := server.start(ctx); err != nil {
			return err
		}
	} else {
		w.warnf("the waiting room is off: every request reaches the shop")
	}
	w.printAddress("metrics", "http://"+listeners.Monitoring.Addr().String()+"/metrics")
	w.printAddress("room", "http://"+listeners.Room.Addr().String())
	ballast := make([]byte, gateBallastBytes)
	defer runtime.KeepAlive(ballast)
	return g.Serve(ctx, listeners)
}

// probeShop only warns of a shop that is down, because it may start after the gate.
func (w *World) probeShop(ctx context.Context, address string, own net.Addr) error {
	if address == "" {
		return nil
	}
	shop, err := gate.ParseShop(address)
	if err != nil {
		return err
	}
	conn, err := (&net.Dialer{Timeout: shopProbeTimeout}).DialContext(ctx, "tcp", hostAndPort(shop))
	if err != nil {
		w.warnf("the shop does not respond, so admitted buyers will get 502; check --shop: %v", err)
		return nil
	}
	defer conn.Close()
	if reachesItself(conn, own) {
		return usage("--shop %s is the gate's own address; choose another --listen", shop)
	}
	return nil
}

func hostAndPort(u *url.URL) string {
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme))
}

func reachesItself(conn net.Conn, listener net.Addr) bool {
	addrPort := func(a net.Addr) netip.AddrPort { return a.(*net.TCPAddr).AddrPort() }
	own, local, remote := addrPort(listener), addrPort(conn.LocalAddr()), addrPort(conn.RemoteAddr())
	onThisHost := remote.Addr() == local.Addr() || remote.Addr().IsLoopback()
	sameAddress := own.Addr().Unmap() == remote.Addr().Unmap() || (own.Addr().IsUnspecified() && onThisHost)
	return sameAddress && own.Port() == remote.Port()
}

func (w *World) printAddress(name, value string) { fmt.Fprintf(w.Out, "%-13s%s\n", name, value) }

func (w *World) warnf(format string, args ...any) {
	fmt.Fprintln(w.Errs, "ticketing: warning:", strings.TrimSpace(fmt.Sprintf(format, args...)))
}
