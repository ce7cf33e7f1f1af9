package server

import (
	"context"
	"errors"

	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// operators releases keys for operators. To the lock table they are one more session, on a loop that does not exist: what it
// answers there comes to answer. All of it is used with the turn.
type operators struct {
	session locktable.Session
	last    uint64                  // id of the latest release
	waiting map[uint64]chan<- error // by id; each has room for its answer
}

func newOperators(loops int) operators {
	return operators{session: locktable.Session(eventloop.NewSessionID(loops, 0, 1)), waiting: map[uint64]chan<- error{}}
}

// answer is a reply of the table to the operators' session.
func (o *operators) answer(r *locktable.Reply) {
	done := o.waiting[r.ID]
	delete(o.waiting, r.ID)
	if done == nil {
		return
	}
	switch r.Kind {
	case locktable.Released:
		done <- nil
	case locktable.NotHeld:
		done <- admin.ErrNotHeld
	default: // leadership was lost: the record may yet be committed
		done <- errUnsure
	}
}

// Release is admin.Source's.
func (s *Server) Release(ctx context.Context, key []byte, token uint64, note string) error {
	done := make(chan error, 1)
	if !s.decider.call(func() {
		d := s.decider
		keys := d.table.HeldWith(key, locktable.Token(token))
		switch {
		case !d.table.Leading() || d.stopping:
			done <- admin.ErrNotLeading
		case keys == nil:
			done <- admin.ErrNotHeld
		default:
			d.operators.last++
			d.operators.waiting[d.operators.last] = done
			d.table.Release(d.now(), &locktable.Release{
				Session: d.operators.session, ID: d.operators.last, Token: locktable.Token(token), Keys: keys, Note: note,
			})
		}
	}) {
		return admin.ErrNotLeading
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.Join(errUnsure, ctx.Err())
	}
}

var errUnsure = errors.New("server: the release was proposed but not confirmed; outcome unknown")
