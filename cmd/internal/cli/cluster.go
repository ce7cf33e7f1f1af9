package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/peers"
)

const peerHelp = `
Connects to --peer, or to the members in CLUSTER at their client port plus PEER_PORT_OFFSET. Credentials come from the
environment: PEER_TOKEN or PEER_TOKEN_FILE, PEER_TLS_CERT, PEER_TLS_KEY, PEER_TLS_CA.`

// lastToken is the highest fencing token (PROTOCOL.md section 3).
const lastToken = 1<<64 - 2

func (w *World) initCommand() *cobra.Command {
	var peer string
	var first, grace uint64
	var wait time.Duration
	var abandon, asJSON, auto bool
	c := &cobra.Command{
		Use: "init", GroupID: "cluster", Args: cobra.NoArgs,
		Short: "Bootstrap a new cluster",
		Long: "Bootstraps a cluster. Run it once; it waits for members that are still starting, and for their names in DNS.\n" +
			"To replace a cluster that lost its state, use `ticketingd recover BACKUP --to PEER` instead.\n" +
			"Without a backup, add --first-token auto, which waits until the lost cluster's leases have expired.\n" + peerHelp,
	}
	f := c.Flags()
	f.StringVar(&peer, "peer", "", "peer address of a member, `host:port`")
	f.Var(tokenFlag{countFlag[uint64]{&first}, &auto}, "first-token", "first fencing token `N`, or auto for the time in microseconds, which is the default; either starts a grace period")
	f.Var((*wholeSeconds)(&grace), "grace", "grace period in `seconds`, so that the previous cluster's leases expire")
	f.Var((*seconds)(&wait), "wait", fmt.Sprintf("how many `seconds` to wait for the members (default %v, or %v with host names)",
		startPatience.Seconds(), peers.NameDelay.Seconds()))
	f.Lookup("wait").DefValue = "0" // which help omits
	f.BoolVar(&abandon, "abandon", false, "cancel an unfinished bootstrap")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if abandon && (f.Changed("first-token") || f.Changed("grace") || asJSON) {
			return usage("--abandon cannot be combined with --first-token, --grace or --json")
		}
		if f.Changed("first-token") && !auto && (first == 0 || first > lastToken) {
			return usage("--first-token %d: must be in 1..%d", first, uint64(lastToken))
		}
		if abandon {
			return w.atPeer(peer, func(a peers.Admin) error {
				if err := a.Abandon(); err != nil {
					return err
				}
				fmt.Fprintln(w.Out, "bootstrap abandoned")
				return nil
			})
		}
		if !f.Changed("wait") {
			wait = w.initPatience(peer)
		}
		ctx, cancel := context.WithTimeout(c.Context(), wait)
		defer cancel()
		began := time.Now()
		explained := asJSON || wait <= startPatience
		return w.atStartingPeer(ctx, peer, func(a peers.Admin) error {
			var g *uint64
			if f.Changed("grace") {
				g = &grace
			}
			formed, err := bootstrap(a, peers.Bootstrap{FirstToken: first, AutoToken: auto, Grace: g})
			if !explained && mayBeStarting(err) && time.Since(began) > startPatience {
				fmt.Fprintf(w.Errs, "ticketing: retrying for up to %v: %s\n", wait, oneLine(err))
				explained = true
			}
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(w.Out).Encode(formed)
			}
			fmt.Fprintf(w.Out, "bootstrapped cluster %s, first token %d, grace period %v\n", formed.Cluster, formed.FirstToken, formed.Grace)
			if formed.Grace > 0 {
				fmt.Fprintln(w.Out, "nothing is granted until earlier leases expire; if they were shorter, run: ticketing grace SECONDS")
			}
			return nil
		})
	}
	return c
}

// bootstrap reads the clock for each attempt, because the members compare it with theirs.
func bootstrap(a peers.Admin, b peers.Bootstrap) (peers.Formed, error) {
	if b.AutoToken {
		first, err := autotoken.At(time.Now())
		if err != nil {
			return peers.Formed{}, &peers.Refused{Text: err.Error()} // another member would not help
		}
		b.FirstToken = first
	}
	return a.InitWith(b)
}

func (w *World) graceCommand() *cobra.Command {
	var peer string
	var asJSON bool
	c := &cobra.Command{
		Use: "grace SECONDS", GroupID: "cluster", Args: exactly("SECONDS"),
		Short: "Shorten the current grace period",
		Long:  "Ends the current grace period within SECONDS. This is safe only if all earlier leases expire by then.\n" + peerHelp,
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
				fmt.Fprintf(w.Out, "the grace period ends within %d s\n", seconds)
				return nil
			})
		},
	}
	c.Flags().StringVar(&peer, "peer", "", "peer address of a member, `host:port`")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func (w *World) membersCommand() *cobra.Command {
	var peer string
	var asJSON bool
	c := &cobra.Command{
		Use: "members", GroupID: "cluster", Args: unknown, SuggestionsMinimumDistance: maxTypos,
		Short: "List or change cluster members",
		Long:  "Lists the cluster members with their state and replication lag.\n" + peerHelp,
		RunE: func(*cobra.Command, []string) error {
			return w.atPeers(peer, func(a peers.Admin) error { return w.showMembers(a, asJSON) })
		},
	}
	c.PersistentFlags().StringVar(&peer, "peer", "", "peer address of a member, `host:port`")
	c.PersistentFlags().BoolVar(&asJSON, "json", false, "print JSON")
	change := func(do func(peers.Admin) error) error {
		return w.atPeers(peer, func(a peers.Admin) error {
			if err := do(a); err != nil {
				return err
			}
			if err := w.showMembers(a, asJSON); err != nil { // no failure: the change has been made
				fmt.Fprintln(w.Errs, "ticketing: the change succeeded, but listing the members failed:", oneLine(err))
			}
			return nil
		})
	}
	c.AddCommand(&cobra.Command{
		Use: "replace SLOT ADDRESS", Args: exactly("SLOT", "ADDRESS"),
		Short: "Assign a slot to the node at a client address",
		Long:  "Assigns SLOT to the node whose client address is ADDRESS.\n" + peerHelp,
		RunE: func(_ *cobra.Command, args []string) error {
			slot, err := readSlot(args[0])
			if err != nil {
				return err
			}
			addr := input.Address(args[1], input.DefaultPort)
			if err := change(func(a peers.Admin) error { return a.Replace(slot, addr) }); err != nil {
				return err
			}
			fmt.Fprintf(w.Errs, "ticketing: before you stop the old node, make sure that every client and gate lists the node at %s, "+
				"or a host name that leads to it; see \"Change members\" in docs/OPERATIONS.md\n", addr)
			return nil
		},
	}, w.removeMemberCommand(change))
	return c
}

// removeMemberCommand runs its removal through change, which finds the cluster and lists its members afterwards.
func (w *World) removeMemberCommand(change func(func(peers.Admin) error) error) *cobra.Command {
	return &cobra.Command{
		Use: "remove SLOT [MEMBER]", Short: "Remove the member in a slot",
		Long: "Removes the member that has had SLOT longest, and succeeds if the slot is empty. With MEMBER, a client address or an\n" +
			"incarnation, it removes only that one. Name the incarnation to repeat the command when a successor may have joined.\n" + peerHelp,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 && len(args) != 2 {
				return usage("%s takes SLOT and optionally MEMBER; %d given", c.CommandPath(), len(args))
			}
			slot, err := readSlot(args[0])
			if err != nil {
				return err
			}
			name, err := readMemberName(args[1:])
			if err != nil {
				return err
			}
			return change(func(a peers.Admin) error {
				removed, err := a.RemoveMember(slot, name)
				if err == nil && removed == nil {
					fmt.Fprintf(w.Errs, "ticketing: slot %d has no member%s; nothing was changed\n", slot, strings.TrimRight(" "+name, " "))
				}
				return err
			})
		},
	}
}

// hexDigits matches an incarnation or a part of one, which is no likely host name.
var hexDigits = regexp.MustCompile(`^[0-9a-fA-F]{8,}$`)

// readMemberName returns an incarnation or a client address as the cluster lists it, or "" without an argument.
func readMemberName(args []string) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	name := strings.TrimSpace(args[0])
	if name == "" {
		return "", usage("MEMBER is empty: give a client address or an incarnation")
	}
	if !hexDigits.MatchString(name) {
		return input.Address(name, input.DefaultPort), nil
	}
	var inc peers.Incarnation
	if inc.UnmarshalText([]byte(name)) != nil {
		return "", usage("MEMBER %q: an incarnation has 32 hex digits", name)
	}
	return inc.String(), nil
}

func readSlot(s string) (int, error) {
	slot, err := strconv.Atoi(s)
	if err != nil || slot < 0 || slot > 4 {
		return 0, usage("slot %q: must be in 0..4", s)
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
