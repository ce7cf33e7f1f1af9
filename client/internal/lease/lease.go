// Package lease carries a grant's remaining lease in a context, so that package fence can bound a transaction when it is given
// only the context and the token.
package lease

import (
	"context"
	"time"
)

// Lease is a grant that expires.
type Lease interface {
	Token() uint64
	Remaining() time.Duration
}

// contextKey is a token: nested locks put several leases into one context.
type contextKey uint64

// NewContext returns a copy of ctx that carries l. It calls l.Token, but not l.Remaining.
func NewContext(ctx context.Context, l Lease) context.Context {
	return context.WithValue(ctx, contextKey(l.Token()), l)
}

// FromContext returns the lease of token, if ctx carries it.
func FromContext(ctx context.Context, token uint64) (Lease, bool) {
	l, ok := ctx.Value(contextKey(token)).(Lease)
	return l, ok
}

// Disturbed returns a channel that is closed the next time that a test ends leases ahead of their holders' clocks. It returns nil
// unless transport is that of package clienttest.
func Disturbed(transport any) <-chan struct{} {
	if t, ok := transport.(interface{ LeasesDisturbed() <-chan struct{} }); ok {
		return t.LeasesDisturbed()
	}
	return nil
}
