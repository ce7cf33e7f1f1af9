package operator

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// force are the flags of a release by force.
type force struct {
	on, yes bool
	why     string
	token   uint64
}

func (w *World) releaseCommand() *Command {
	var f force
	c := w.operator("force-release a lock", "Force-releases a lock with all other keys of its token, after showing them and asking for confirmation.\nIn scripts, pass --token and --yes.",
		func(ctx context.Context, p *pages, args []string) error { return w.releaseByForce(ctx, p, &f, args[0]) }, "release", "KEY")
	c.Use += " --force --why TEXT"
	c.flags.BoolVar(&f.on, "force", false, "release another client's lock through the admin API")
	c.flags.StringVar(&f.why, "why", "", "`reason` to record in the log and the audit log")
	c.flags.BoolVar(&f.yes, "yes", false, "skip the confirmation; requires --token")
	c.flags.Func("token", "release only if the holder has this fencing `token`", setCount(&f.token))
	return c
}

// releaseByForce shows the holder, has the key typed again, and takes it away from that holder and nobody else.
func (w *World) releaseByForce(ctx context.Context, p *pages, f *force, name string) error {
	switch {
	case !f.on:
		return usage("release takes KEY --force --why TEXT")
	case strings.TrimSpace(f.why) == "":
		return usage("--force needs --why TEXT, which is recorded in the audit log")
	case f.yes && f.token == 0:
		return usage("--yes needs --token, so that a later holder is not released by mistake")
	}
	k, err := p.key(ctx, name)
	if err != nil {
		return err
	}
	if !f.yes {
		if err := w.confirmRelease(k); err != nil {
			return err
		}
	}
	token := cmp.Or(f.token, k.Token)
	if err := p.release(ctx, name, answer.Release{Token: token, Why: f.why}); err != nil {
		return err
	}
	if p.json {
		result := map[string]any{"key": name, "outcome": "released", "token": token}
		if len(k.AlsoHeld) > 0 {
			result["also_released"] = k.AlsoHeld
		}
		return p.printJSON(result)
	}
	_, err = fmt.Fprintf(w.Out, "released: %s, token %d\n", printableKeys(append([]string{name}, k.AlsoHeld...)), token)
	return err
}

func (w *World) confirmRelease(k *answer.KeyWithQueue) error {
	name := k.Key.Key
	if k.Token == 0 {
		return fmt.Errorf("%s is free: there is nothing to release", printable(name))
	}
	fmt.Fprintf(w.Errs, "%s is held by %s (%s) for %s, token %d; waiters: %d.\n",
		printable(name), k.Holder, holderDetail(&k.Key), span(k.Held), k.Token, k.Waiters+k.Reservations)
	if len(k.AlsoHeld) > 0 {
		fmt.Fprintf(w.Errs, "This also releases the holder's other keys: %s\n", printableKeys(k.AlsoHeld))
	}
	if k.ReservationID != "" {
		fmt.Fprintf(w.Errs, "This ends the reservation %s.\n", printable(k.ReservationID))
	}
	if len(k.Queue) > 0 && len(k.Queue[0].BlockedBy) > 0 {
		fmt.Fprintf(w.Errs, "The first waiter goes on waiting, because it also needs: %s\n", printableKeys(k.Queue[0].BlockedBy))
	}
	fmt.Fprint(w.Errs, "Type the key again to release it: ")
	typed, err := bufio.NewReader(w.In).ReadString('\n')
	if strings.TrimRight(typed, "\r\n") == name {
		return nil
	}
	if err != nil {
		fmt.Fprintln(w.Errs)
	}
	return errors.New("the key does not match; nothing was changed")
}

// release ends a grant. If the token is gone after a lost response, the work is done.
func (p *pages) release(ctx context.Context, name string, body answer.Release) error {
	unsure, err := repeatWhileUnknown(func() error { return p.exchange(ctx, http.MethodPost, pathOf(name, "/release"), body, nil) })
	switch {
	case !unsure || err == nil:
		return err
	case statusOf(err) == http.StatusConflict:
		return nil
	}
	return p.mayHaveTakenEffect(err)
}
