package cli

import (
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/peers"
)

const peerHelp = `
It speaks to a node's peer port: --peer, or that of a member of CLUSTER, which is its port plus PEER_PORT_OFFSET. From the
environment: PEER_TOKEN or PEER_TOKEN_FILE, PEER_TLS_CERT, PEER_TLS_KEY, PEER_TLS_CA.`

// lastToken is the highest fencing token (PROTOCOL.md section 3).
const lastToken = 1<<64 - 2

func (w *World) initCommand() *cobra.Command {
	var peer string
	var first, grace uint64
	var abandon, asJSON bool
	c := &cobra.Command{
		Use: "init", GroupID: "cluster", Args: cobra.NoArgs,
		Short: "Form the cluster, once, when all members are up",
		Long: "Forms the cluster, once, when all members are up. Where an earlier one has lost its memory, give --first-token, above every\n" +
			"token that the database has seen: with lower ones it would refuse all writes.\n" + peerHelp,
	}
	f := c.Flags()
	f.StringVar(&peer, "peer", "", "peer port of a member, `host:port`")
	f.Var(countFlag[uint64]{&first}, "first-token", "first fencing token `N`, above all that databases have seen")
	f.Var((*wholeSeconds)(&grace), "grace", "`seconds` without a grant, for keys that are held under an older cluster")
	f.BoolVar(&abandon, "abandon", false, "clear the promises of an init that did not end, and form nothing")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if abandon && (f.Changed("first-token") || f.Changed("grace") || asJSON) {
			return usage("--abandon forms nothing: it goes without --first-token, --grace and --json")
		}
		if f.Changed("first-token") && (first == 0 || first > lastToken) {
			return usage("--first-token %d: allowed are 1..%d", first, uint64(lastToken))
		}
		return w.atPeer(peer, func(a peers.Admin) error {
			if abandon {
				if err := a.Abandon(); err != nil {
					return err
				}
				fmt.Fprintln(w.Out, "all promises are cleared")
				return nil
			}
			var g *uint64
			if f.Changed("grace") {
				g = &grace
			}
			formed, err := a.Init(first, g)
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(w.Out).Encode(formed)
			}
			fmt.Fprintf(w.Out, "formed cluster %s, first token %d, no grant for %v\n", formed.Cluster, formed.FirstToken, formed.Grace)
			if formed.Grace > 0 {
				fmt.Fprintln(w.Out, "holders of before may still be at work; where their leases were shorter: ticketing grace SECONDS")
			}
			return nil
		})
	}
	return c
}

func (w *World) graceCommand() *cobra.Command {
	var peer string
	var asJSON bool
	c := &cobra.Command{
		Use: "grace SECONDS", GroupID: "cluster", Args: exactly("SECONDS"),
		Short: "Have a grace that is running end that soon",
		Long:  "Has a grace that is running end within SECONDS: for when the leases of before were shorter.\n" + peerHelp,
		RunE: func(_ *cobra.Command, args []string) error {
			seconds, err := parseWholeSeconds(args[0])
			if err != nil {
				return usage("%q: %v", args[0], err)
			}
			return w.atPeers(peer, func(a peers.Admin) error {
				if err := a.ShortenGrace(seconds); err != nil {
					return err
				}
				if asJSON {
					return json.NewEncoder(w.Out).Encode(map[string]uint64{"ends_within_seconds": seconds})
				}
				fmt.Fprintf(w.Out, "the grace ends within %d s\n", seconds)
				return nil
			})
		},
	}
	c.Flags().StringVar(&peer, "peer", "", "peer port of a member, `host:port`")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func (w *World) membersCommand() *cobra.Command {
	var peer string
	var asJSON bool
	c := &cobra.Command{
		Use: "members", GroupID: "cluster", Args: cobra.NoArgs,
		Short: "Show the members of the cluster, or change them",
		Long:  "Shows the members of the cluster.\n" + peerHelp,
		RunE: func(*cobra.Command, []string) error {
			return w.atPeers(peer, func(a peers.Admin) error { return w.showMembers(a, asJSON) })
		},
	}
	c.PersistentFlags().StringVar(&peer, "peer", "", "peer port of a member, `host:port`")
	c.PersistentFlags().BoolVar(&asJSON, "json", false, "print JSON")
	change := func(do func(peers.Admin) error) error {
		return w.atPeers(peer, func(a peers.Admin) error {
			if err := do(a); err != nil {
				return err
			}
			if err := w.showMembers(a, asJSON); err != nil { // no failure: the change has been made
				fmt.Fprintln(w.Errs, "ticketing: it is done, but who is a member now cannot be shown:", oneLine(err))
			}
			return nil
		})
	}
	c.AddCommand(&cobra.Command{
		Use: "replace SLOT ADDRESS", Args: exactly("SLOT", "ADDRESS"),
		Short: "Give a slot to the node with that client address, and show the members",
		RunE: func(_ *cobra.Command, args []string) error {
			slot, err := readSlot(args[0])
			if err != nil {
				return err
			}
			return change(func(a peers.Admin) error { return a.Replace(slot, input.Address(args[1], input.DefaultPort)) })
		},
	}, &cobra.Command{
		Use: "remove SLOT", Args: exactly("SLOT"),
		Short: "Take the member in that slot out, and show the others",
		RunE: func(_ *cobra.Command, args []string) error {
			slot, err := readSlot(args[0])
			if err != nil {
				return err
			}
			return change(func(a peers.Admin) error { return a.Remove(slot) })
		},
	})
	return c
}

func readSlot(s string) (int, error) {
	slot, err := strconv.Atoi(s)
	if err != nil || slot < 0 || slot > 4 {
		return 0, usage("slot %q: allowed are 0..4", s)
	}
	return slot, nil
}

func (w *World) showMembers(a peers.Admin, asJSON bool) error {
	s, err := a.Members()
	if err != nil {
		return err
	}
	if asJSON {
		return json.NewEncoder(w.Out).Encode(s)
	}
	fmt.Fprint(w.Out, s.String())
	return nil
}
