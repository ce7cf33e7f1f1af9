package reservation

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// This file words ErrUnavailable, because the server's advice is in terms of JSON.

// explainRefusal rewords err if it says that req is unavailable.
func explainRefusal(err error, req Request) {
	e, ok := errors.AsType[*Error](err)
	switch {
	case !ok || !errors.Is(e, ErrUnavailable):
	case req.Pick > 0:
		e.Detail = fmt.Sprintf("the candidates have no run of %d available keys; ask for fewer, or offer other candidates", req.Pick)
	case req.Semaphore != "":
		e.Detail = fmt.Sprintf("the semaphore %q grants no permit now; to wait for one, set Request.Queue to new(true)", req.Semaphore)
	default:
		e.Detail = nameTaken(e.Keys) + "; to wait, set Request.Queue to new(true)"
	}
}

// explainRefusedChange is explainRefusal for Change, which cannot queue.
func explainRefusedChange(err error) {
	if e, ok := errors.AsType[*Error](err); ok && errors.Is(e, ErrUnavailable) {
		e.Detail = nameTaken(e.Keys) + "; the cart is unchanged"
	}
}

func nameTaken(keys []string) string {
	var quoted []string
	for _, key := range keys {
		quoted = append(quoted, strconv.Quote(key))
	}
	switch len(quoted) {
	case 0:
		return "a key is taken"
	case 1:
		return quoted[0] + " is taken"
	}
	return strings.Join(quoted, ", ") + " are taken"
}
