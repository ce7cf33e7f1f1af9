// Package client takes keys of Ticketing servers, first come, first served, and knows at any moment whether it holds them.
//
//	broker, err := client.Open("10.0.0.1:5225,10.0.0.2:5225,10.0.0.3:5225", client.Token(secret))
//	...
//	defer broker.Close()
//
//	ticket, err := broker.Acquire(ctx, "seat-12", client.Wait(5*time.Second), client.Work(2*time.Second))
//	if err != nil {
//		return err // after client.ErrIndeterminate nobody can know whether it is held, after any other it certainly is not
//	}
//	defer ticket.Release(ctx)
//
// Everything that is done under the key uses ticket.Context(), which ends before the lease can, and writes to a database
// check ticket.Token() in the same transaction: see package fence.
//
// # What a caller knows
//
//	error of Acquire                       the key               what to do
//	nil                                    is held               work, release
//	ErrTimeout, ErrBusy                    is not held           give up, or try again after a pause
//	ErrInsufficientLease                   came too late         a longer lease, or a shorter wait
//	ErrIndeterminate                       may be taken          do not enter; it is free after the lease
//	ErrCanceled, ErrClosed                 is not held           nothing: the caller wanted it so
//	ErrNotConnected, ErrAuthFailed         is not held           look at addresses, network, client token
//	ErrForbidden                           is not held           mend the key, or what the client token may use
//	ErrInvalidInput, ErrUnsupportedDuration  was not asked for   mend the call
//
// # Where the server knows places
//
// Every server does, unless it runs with EXTENSIONS=off or the broker has the option [Strict].
//
// An acquire that was sent may be sent again there, and keeps its place in the queue: through lost connections, dead leaders
// and restarts (PROTOCOL.md section 9). The broker negotiates this on every connection. Then ErrIndeterminate is left
// only for a call whose time ends while no leader can be asked; canceling is definite; a wait may take an hour, whatever the
// lease; KeepAlive holds a key for as long as the work takes; and Progress tells how far the queue has come.
//
// AcquireAll locks several keys at once. Package clienttest provides an in-process server for tests.
// For a cart or a place in line that spans web requests, use package client/reservation.
//
// # Inside
//
// A Broker keeps a connection to each server, two if there is only one, and connects to members that are not listed as
// [FollowLeader] says. Requests of all goroutines share them: what is
// queued while a write runs goes into the next one. A connection has three goroutines, which end with it; all state is
// guarded by one mutex. Requests have no timers: one more goroutine, the dispatcher, keeps the time for all of them, and wakes
// the callers of failed acquires in batches. The package decides which server is asked, what may be sent again, and what an
// answer is worth; it refuses to know what keys stand for. Sections named in comments are those of docs/PROTOCOL.md.
package client
