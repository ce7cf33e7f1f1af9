package operator

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/pause"
)

func (w *World) keysCommand() *Command {
	var prefix, sort string
	var limit int
	c := w.operator("list active keys with their holders and waiters",
		"Lists active keys, by default those with the most waiters. WAITERS includes reservations; OLDEST does not.",
		func(ctx context.Context, p *pages, _ []string) error {
			progress := newProgressLine(w.Errs)
			keys, err := p.keys(ctx, prefix, sort, limit, progress.show)
			progress.clear()
			switch {
			case err != nil:
				return err
			case p.json:
				return p.printJSON(keys)
			case len(keys.Keys) == 0 && sort == "stuck":
				fmt.Fprintln(p.out, "no held lock has waiters")
				return nil
			case len(keys.Keys) == 0:
				fmt.Fprintln(p.out, "no active keys")
				return nil
			}
			err = printKeys(p.out, keys.Keys)
			if keys.Partial {
				fmt.Fprintf(w.Errs, "ticketing: %s; a narrower --prefix or --sort held searches all\n", sampleNote)
			}
			return err
		}, "keys")
	c.flags.StringVar(&prefix, "prefix", "", "list only keys with this `prefix`")
	c.flags.StringVar(&sort, "sort", "waiters", "sort `order`: waiters, oldest (longest wait), held (longest hold) or stuck (locks with waiters, those that are not renewed first)")
	limit = 20
	c.flags.Func("limit", "`number` of keys to list, up to 1000 (default 20)", setCount(&limit))
	return c
}

// printKeys prints keys as a table. Columns of figures are on the right.
func printKeys(out io.Writer, keys []answer.Key) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "WAITERS\tOLDEST\tHELD FOR\tLEASE LEFT\tTOKEN\tHOLDER\tADDRESS\t  KEY")
	for i := range keys {
		k := &keys[i]
		held, left, token, holder, address := "-", "-", "-", "free", "-"
		if k.Token != 0 {
			held, left, token, holder, address = span(k.Held), span(k.LeaseLeft), fmt.Sprint(k.Token), holderName(k), holderAddress(k)
		}
		oldest := "-"
		if k.Waiters > 0 {
			oldest = span(k.OldestWait)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t  %s\n", k.Waiters+k.Reservations, oldest, held, left, token, holder, address, printable(k.Key))
	}
	return t.Flush()
}

// holderName is the holder's client name, its reservation ID, or both as CLIENT/ID.
func holderName(k *answer.Key) string {
	switch {
	case k.ReservationID == "":
		return k.Holder
	case k.Holder == "-":
		return printable(k.ReservationID)
	}
	return k.Holder + "/" + printable(k.ReservationID)
}

// holderDetail is holderAddress with the ID of a reservation.
func holderDetail(k *answer.Key) string {
	switch {
	case k.ReservationID != "":
		return "reservation " + printable(k.ReservationID)
	case k.AddressUnknown:
		return "address unknown since a failover or restart"
	case k.Renewing && k.Address != "":
		return k.Address + ", renewing"
	}
	return holderAddress(k)
}

// holderAddress distinguishes a reservation, which never has a connection, from a holder that lost its own.
func holderAddress(k *answer.Key) string {
	if k.Reserved {
		return "reservation"
	}
	if k.AddressUnknown {
		return "unknown"
	}
	return whereabouts(k.Address)
}

// whereabouts says from where a client is connected. That it is gone is what an operator must know of a holder.
func whereabouts(address string) string {
	if address == "" {
		return "disconnected"
	}
	return address
}

// printable is a key as it is, or quoted where it would move the cursor or the columns.
func printable(key string) string {
	if quoted := strconv.Quote(key); quoted[1:len(quoted)-1] != key {
		return quoted
	}
	return key
}

// printableKeys is printable for several keys.
func printableKeys(keys []string) string {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = printable(key)
	}
	return strings.Join(names, " ")
}

// span writes seconds for people: 0.4s, 12s, 2m41s.
func span(seconds float64) string {
	d := fromSeconds(seconds)
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

func (w *World) keyCommand() *Command {
	return w.operator("show a key's holder and queue", "Shows a key's holder, its first 100 waiters and, if AUDIT_DIR is set, its recent holders.",
		func(ctx context.Context, p *pages, args []string) error {
			k, err := p.key(ctx, args[0])
			switch {
			case err != nil:
				return err
			case p.json:
				return p.printJSON(k)
			}
			var before answer.Holds
			_ = p.get(ctx, "/holds?"+url.Values{"key": args}.Encode(), &before) // who holds it is worth telling without
			if k.Token == 0 && k.Waiters+k.Reservations == 0 {
				return errors.Join(printHolds(p.out, before.Holds), fmt.Errorf("%s is free: it has no holder or waiters", printable(args[0])))
			}
			return errors.Join(printKey(p.out, k), printHolds(p.out, before.Holds))
		}, "key", "KEY")
}

// printHolds prints how the last holds of a key ended, if any are known.
func printHolds(out io.Writer, holds []answer.Hold) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, h := range holds {
		if i == 0 {
			fmt.Fprintln(out, "recent holders")
		}
		at, err := time.Parse(time.RFC3339, h.Ended)
		if err != nil {
			return err
		}
		fmt.Fprintf(t, "  %s\t%s\ttoken %d\tfor %s\t%s\t%s\n", at.Local().Format(time.TimeOnly), h.Holder, h.Token, span(h.Held), h.How, h.Note)
	}
	return t.Flush()
}

func (p *pages) key(ctx context.Context, name string) (k *answer.KeyWithQueue, err error) {
	k = new(answer.KeyWithQueue)
	return k, p.get(ctx, pathOf(name, ""), k)
}

// pathOf is where a node is asked for a key, and where something is done with it. The keys . and .. would be taken out of a path.
func pathOf(name, what string) string {
	if name == "." || name == ".." {
		return "/keys" + what + "?key=" + name
	}
	return "/keys/" + url.PathEscape(name) + what
}

func printKey(out io.Writer, k *answer.KeyWithQueue) error {
	fmt.Fprintln(out, "key     ", printable(k.Key.Key))
	if k.Token == 0 {
		fmt.Fprintln(out, "holder   none")
	} else {
		fmt.Fprintf(out, "holder   %s (%s)\ntoken    %d\nheld     for %s, lease expires in %s\n", k.Holder, holderDetail(&k.Key), k.Token, span(k.Held), span(k.LeaseLeft))
		if len(k.AlsoHeld) > 0 {
			fmt.Fprintln(out, "with    ", printableKeys(k.AlsoHeld))
		}
	}
	if len(k.Queue) > 0 && len(k.Queue[0].BlockedBy) > 0 {
		fmt.Fprintln(out, "blocked  the first waiter also waits for", printableKeys(k.Queue[0].BlockedBy))
	}
	fmt.Fprintln(out, "waiters ", k.Waiters+k.Reservations)
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, q := range k.Queue {
		where := whereabouts(q.Address)
		if q.ReservationID != "" {
			where = "reservation " + printable(q.ReservationID)
		}
		fmt.Fprintf(t, "%5d\t%s\t%s\t%s\n", i+1, q.Client, where, span(q.Waited))
	}
	return t.Flush()
}

func (w *World) watchCommand() *Command {
	return w.operator("stream state changes of keys with a prefix",
		"Prints the active keys with the prefix ('' for all), then each change, until interrupted. If changes were missed, as in a\n"+
			"failover, it prints \"snapshot\" and lists the active keys again; all others are free.",
		func(ctx context.Context, p *pages, args []string) error {
			ctx, cancel := untilInterrupted(ctx)
			defer cancel()
			for v := (watch{pages: p}); ; {
				body, err := p.ask(ctx, "/watch?"+url.Values{"prefix": args}.Encode(), nil)
				if err == nil {
					err = v.follow(body)
					body.Close()
				}
				var no *refusal
				switch {
				case ctx.Err() != nil:
					return nil
				case !v.begun, errors.As(err, &no) && no.code < http.StatusInternalServerError, errors.Is(err, errEvent):
					return err
				}
				v.silent(w.Errs, err)
				pause.For(watchAgain, ctx.Done())
			}
		}, "watch", "PREFIX")
}

const (
	maxEvent   = 8 << 20     // bytes of one event of a watch
	watchAgain = time.Second // after a stream that has ended, or was refused while nobody led
)

var (
	errEvent = errors.New("invalid watch event")
	errEnded = errors.New("the node closed the stream")
)

// watch prints what the node tells.
type watch struct {
	*pages
	begun bool // there was a snapshot
	mute  bool // it was said that none comes
}

// silent says once that nothing is heard: a screen on which nothing changes would look the same.
func (v *watch) silent(errs io.Writer, err error) {
	if !v.mute {
		fmt.Fprintf(errs, "%s  watch interrupted, reconnecting: %v\n", time.Now().Format(time.TimeOnly), err)
	}
	v.mute = true
}

// follow prints events until the stream ends.
func (v *watch) follow(body io.Reader) error {
	lines, event := bufio.NewScanner(body), ""
	lines.Buffer(nil, maxEvent)
	for lines.Scan() {
		if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
			event = name
			continue
		}
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		var changes answer.Changes
		if err := json.Unmarshal([]byte(data), &changes); err != nil {
			return fmt.Errorf("%w: %w", errEvent, err)
		}
		snapshot, now := event == "snapshot", time.Now().Format(time.TimeOnly)
		switch {
		case v.json && snapshot:
			fmt.Fprintln(v.out, `{"snapshot":true,`+data[1:])
			changes.Keys = nil
		case v.json:
			fmt.Fprintln(v.out, data)
			changes.Keys = nil
		case snapshot && v.begun:
			fmt.Fprintf(v.out, "%s  snapshot\n", now)
		}
		v.begun, v.mute = v.begun || snapshot, v.mute && !snapshot
		for _, c := range changes.Keys {
			fmt.Fprintf(v.out, "%s  %-6s  %s\n", now, c.State, printable(c.Key))
		}
	}
	return cmp.Or(lines.Err(), errEnded)
}
