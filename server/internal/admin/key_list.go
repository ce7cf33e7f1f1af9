package admin

import (
	"slices"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// finishList returns the response for the first keys of an order. sampled says that they were chosen
// from all keys that are waited for, but from only some of the others.
func finishList(keys []answer.Key, order string, limit int, sampled bool) answer.Keys {
	if order == "stuck" {
		return answer.Keys{Keys: slices.DeleteFunc(keys, func(k answer.Key) bool { return !k.BlocksWaiters() })}
	}
	exact := len(keys) == limit && outranksUnqueued(&keys[limit-1], order)
	return answer.Keys{Keys: keys, Partial: sampled && !exact}
}

// outranksUnqueued reports whether k precedes every key that nobody waits for.
func outranksUnqueued(k *answer.Key, order string) bool {
	switch order {
	case "waiters":
		return k.Waiters+k.Reservations > 0
	case "oldest":
		return k.Waiters > 0
	}
	return false
}
