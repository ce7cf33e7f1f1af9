package admin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"slices"

	"github.com/ticketing-go/ticketing/admin/answer"
	"github.com/ticketing-go/ticketing/internal/input"
)

// finishedHeader marks the response of a leader that calls finishList. Releases up to 1.10.0 do not.
const finishedHeader = "Ticketing-Marks-Samples"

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

// finishOlderList applies finishList to a response if it is an older leader's list of keys. That
// leader does not say whether it has sampled, so the size of this member's table decides.
func finishOlderList(r *http.Response, source Source) {
	q := r.Request.URL.Query()
	isList := r.Request.URL.Path == "/keys" && !q.Has("key") && r.StatusCode == http.StatusOK
	if !isList || r.Header.Get(finishedHeader) != "" {
		return
	}
	order := cmp.Or(q.Get("sort"), defaultOrder)
	limit := keysShown
	_ = input.SetCount(&limit, q.Get("limit")) // it fails only if absent: the leader has accepted it
	maySample := !needsAllKeys(order) && source.Numbers().Table.Keys > sampleKeys
	finish := func(list answer.Keys) answer.Keys {
		sampled := list.Partial || (maySample && len(list.Keys) == limit)
		return finishList(list.Keys, order, limit, sampled)
	}
	r.Body = &listRewriter{Closer: r.Body, values: json.NewDecoder(r.Body), rewrite: finish}
	r.ContentLength = -1
	r.Header.Del("Content-Length")
}

// listRewriter passes on the lines of progress in a body as they arrive, and rewrites its list.
type listRewriter struct {
	io.Closer
	values  *json.Decoder
	rewrite func(answer.Keys) answer.Keys
	unread  bytes.Buffer
}

// Read implements io.Reader.
func (l *listRewriter) Read(p []byte) (int, error) {
	if l.unread.Len() == 0 {
		if err := l.nextValue(); err != nil {
			return 0, err
		}
	}
	return l.unread.Read(p)
}

func (l *listRewriter) nextValue() error {
	var next struct {
		answer.Keys
		*answer.Progress
	}
	if err := l.values.Decode(&next); err != nil {
		return err
	}
	out := json.NewEncoder(&l.unread)
	if next.Progress != nil {
		return out.Encode(next.Progress)
	}
	out.SetIndent("", "  ")
	return out.Encode(l.rewrite(next.Keys))
}
