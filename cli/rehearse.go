package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/rehearse"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/input"
)

// stageFlags are those of commands that put load on servers: which, and where the outcome goes.
type stageFlags struct {
	servers, tokenFile, tls string
	stage                   rehearse.Stage
	output                  rehearse.Output
}

func (f *stageFlags) add(c *cobra.Command) {
	c.GroupID, c.Args = "load", func(c *cobra.Command, args []string) error {
		if len(args) > 0 && f.output.JSON == "-" {
			return usage("%s takes no arguments; a file for --json comes with =: --json=%s", c.CommandPath(), args[0])
		}
		return cobra.NoArgs(c, args)
	}
	set := c.Flags()
	set.StringVar(&f.servers, "servers", "", "load what runs: one node, or all members of a cluster, `host:port,...`; never a service that sells")
	set.StringVar(&f.tokenFile, "client-token-file", "", "with --servers: `file` with the client token (else TICKETING_CLIENT_TOKEN)")
	set.StringVar(&f.tls, "tls", "", "with --servers: off, system-roots, the `file` of a CA, or insecure-skip-verify for tests (or TICKETING_TLS)")
	set.IntVar(&f.stage.Nodes, "nodes", 0, "without --servers: start so many for this alone, 1, 3 or 5, and end them afterwards (default 1)")
	set.StringVar(&f.stage.Server, "ticketingd", "", "without --servers: the `program` (else the one beside this one, or in PATH)")
	set.StringVar(&f.output.JSON, "json", "", "write the outcome as JSON to `FILE`; without a name: print it")
	set.Lookup("json").NoOptDefVal = "-"
	set.StringVar(&f.output.Report, "report", "", "write the outcome as one page of HTML to `FILE`")
	set.StringVar(&f.output.Histograms, "histograms", "", "write the HDR histograms to `FILE`, in nanoseconds")
}

// target completes the flags. TICKETING_ADDR names a service that people use, so it is never loaded.
func (w *World) target(f *stageFlags) error {
	f.output.Text, _ = w.Errs.(*os.File)
	switch {
	case f.servers == "" && f.tokenFile+f.tls != "":
		return usage("--client-token-file and --tls go with --servers")
	case f.servers == "":
		if f.stage.Nodes == 0 {
			f.stage.Nodes = 1
		}
		return nil
	case f.stage.Nodes != 0:
		return usage("--servers or --nodes, not both")
	}
	if f.tls == "" {
		f.tls = w.setting("TICKETING_TLS")
	}
	secret := w.setting("TICKETING_CLIENT_TOKEN")
	if f.tokenFile != "" {
		token, err := w.tokenFromFile(f.tokenFile)
		if err != nil {
			return exit{err, exitUsage}
		}
		secret = token
	}
	trust, err := client.Trust(f.tls)
	if err != nil {
		return exit{err, exitUsage}
	}
	all := input.Servers(f.servers)
	if len(all) == 0 {
		return usage("--servers %q contains no address", f.servers)
	}
	f.stage.Target = load.Target{Addr: all[0], Others: all[1:], Token: []byte(secret), TLS: trust}
	return nil
}

// rehearsed gives the error of a rehearsal its exit code. What the service did wrong has been said.
func rehearsed(err error) error {
	switch {
	case errors.Is(err, rehearse.ErrOptions) || errors.Is(err, load.ErrRange):
		return exit{err, exitUsage}
	case errors.Is(err, rehearse.ErrFailed) || errors.Is(err, rehearse.ErrVoid):
		return exit{nil, exitBad}
	case errors.Is(err, context.Canceled):
		return exit{errors.New("stopped"), exitBad}
	}
	return err
}

// times adds flags of durations, which may be bare numbers.
func times(c *cobra.Command, of map[string]*time.Duration, help map[string]string) {
	for name, value := range of { // order does not matter: flags are sorted
		c.Flags().Var((*seconds)(value), name, help[name])
	}
}

// whileRead is interruptible for what has servers and folders of its own: these must end too when nobody reads on, as in
// drill 2>&1 | head.
func whileRead(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := interruptible(ctx)
	pipes := make(chan os.Signal, 1) // one is enough to look
	signal.Notify(pipes, syscall.SIGPIPE)
	go func() { // ends with ctx
		for {
			select {
			case <-ctx.Done():
				return
			case <-pipes: // of a connection to a server that was killed, too
				if unread(os.Stdout) || unread(os.Stderr) {
					cancel()
				}
			}
		}
	}()
	return ctx, func() {
		cancel()
		signal.Stop(pipes) // not sooner: the next line that is written would end the program at once
	}
}

const rehearseHelp = `
It starts a node of its own and ends it afterwards, or loads the servers that --servers names; TICKETING_ADDR does not count here.
Never name a service that sells: it takes all it can get.
Exit codes: 0, 1 where the service broke a promise or the run says nothing, 2 for a bad flag.`

func (w *World) drillCommand() *cobra.Command {
	var f stageFlags
	o := rehearse.DrillDefaults()
	c := &cobra.Command{
		Use: "drill", Short: "Rehearse an on-sale: a million buyers, and a check of what they were told",
		Long: "Has buyers arrive, each for one of some sections: he takes its key, holds it while he takes a seat out of stock, and gives it back.\n" +
			"Who is told B comes again a little later; some die while they hold. It checks as it goes: one holder a key, rising fencing tokens,\n" +
			"nobody overtaken, nobody lost, and as many seats sold as are missing.\n" + rehearseHelp,
		Example: "  ticketing drill --report sale.html\n  ticketing drill --nodes 3 --kill-leader 10s --buyers 200000",
		RunE: func(c *cobra.Command, _ []string) error {
			if f.stage.KillLeader > 0 && f.stage.Nodes == 0 && f.servers == "" {
				f.stage.Nodes = 3
			}
			if err := w.target(&f); err != nil {
				return err
			}
			ctx, cancel := whileRead(c.Context())
			defer cancel()
			o.Stage, o.Output = f.stage, f.output
			_, err := rehearse.Drill(ctx, o)
			return rehearsed(err)
		},
	}
	f.add(c)
	set := c.Flags()
	set.Var(countFlag[int]{&o.Buyers}, "buyers", "how many come")
	set.Var(countFlag[int]{&o.Sections}, "sections", "keys that they want, each buyer one")
	set.Var(countFlag[int]{&o.Seats}, "seats", "in stock, over all sections (default 80 % of the buyers)")
	set.Var(countFlag[int]{&o.Conns}, "connections", "that carry all buyers; 8192 at most")
	set.StringVar((*string)(&o.Arrive), "arrive", string(o.Arrive), "burst: all within a second; ramp: more and more; poisson: at chance")
	set.StringVar(&o.Admin, "admin", "", "with --servers: their admin listeners, `host:port,...`, to report the peak of waiters")
	set.Float64Var(&o.Die, "die", o.Die, "share of the buyers that die while they hold a key")
	set.Uint64Var(&o.Seed, "seed", o.Seed, "decides what chance decides (default another each time)")
	set.Lookup("seed").DefValue = "0"
	times(c, map[string]*time.Duration{"over": &o.Over, "hold": &o.Hold, "lease": &o.Lease, "wait": &o.Wait, "kill-leader": &f.stage.KillLeader},
		map[string]string{"over": "in which they arrive (ramp, poisson)", "hold": "how long a buyer holds his key, on average", "lease": "of a key",
			"wait": "in the queue; who is told T comes again", "kill-leader": "kill the leader so often, of a cluster that is started here"})
	return c
}

func (w *World) benchCommand() *cobra.Command {
	var f stageFlags
	o := rehearse.BenchDefaults()
	c := &cobra.Command{
		Use: "bench", Short: "Measure servers: own keys, hot keys, or a mixture",
		Long: "Measures grants a second and the time to a grant.\n\n" +
			"  pair   each client takes and gives back a key of its own\n" +
			"  hot    clients wait for the same keys, which go from one to the next\n" +
			"  mixed  keys of which some are wanted more, held for a time; some clients do not queue, some die\n\n" +
			"Without --rate each client begins again at once. With it so many arrive each second, and times count from when they should have\n" +
			"been sent, so that no stall hides; what could not be sent makes the run void.\n" + rehearseHelp,
		Example: "  ticketing bench\n  ticketing bench --workload hot --connections 1000 --depth 1 --servers 10.0.0.1:5225",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := w.target(&f); err != nil {
				return err
			}
			if o.Workload == rehearse.Mixed {
				o.MixedDefaults(c.Flags().Changed)
			}
			ctx, cancel := whileRead(c.Context())
			defer cancel()
			o.Stage, o.Output = f.stage, f.output
			_, err := rehearse.Bench(ctx, o)
			return rehearsed(err)
		},
	}
	f.add(c)
	set := c.Flags()
	set.StringVar((*string)(&o.Workload), "workload", string(o.Workload), "pair, hot or mixed")
	set.Var(countFlag[int]{&o.Conns}, "connections", "8192 at most")
	set.Var(countFlag[int]{&o.Depth}, "depth", "clients on each connection")
	set.Var(countFlag[int]{&o.Keys}, "keys", "that all want (hot, mixed: 10000)")
	set.Var(countFlag[int]{&o.KeyBytes}, "key-bytes", "20 to 128")
	set.Float64Var(&o.Skew, "skew", 0, "exponent of Zipf's law, above 1; 0: all keys alike (mixed: 1.1)")
	set.Float64Var(&o.Try, "try", 0, "share of acquires that do not queue (mixed: 0.1)")
	set.Float64Var(&o.Die, "die", 0, "share of holders that never release (mixed: 0.0001)")
	set.Float64Var(&o.Rate, "rate", 0, "arrivals a second; 0: each client begins again at once")
	times(c, map[string]*time.Duration{"hold": &o.Hold, "lease": &o.Lease, "wait": &o.Wait, "warm": &o.Warm, "duration": &o.Duration},
		map[string]string{"hold": "how long a key is held, on average (mixed: 1ms)", "lease": "of a key", "wait": "in a queue", "warm": "before the measurement",
			"duration": "of the measurement"})
	return c
}
