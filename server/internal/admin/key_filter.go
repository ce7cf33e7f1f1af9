package admin

import (
	"bytes"
	"net/url"
)

// keyFilter selects keys by the parameters prefix and permits.
type keyFilter struct {
	prefix         string
	withoutPermits bool
}

func readKeyFilter(q url.Values) keyFilter {
	return keyFilter{prefix: q.Get("prefix"), withoutPermits: q.Get("permits") == "false"}
}

// isQuick reports whether the caller prefers a partial result to a scan of more than QuickKeys.
func isQuick(q url.Values) bool { return q.Get("quick") == "true" }

// matcher returns a test of keys for the semaphores that exist now. The test does not call the lock table, so a walk may use it.
func (f keyFilter) matcher(semaphores Semaphores) func(key []byte) bool {
	owners := map[string]bool{}
	if f.withoutPermits && semaphores != nil {
		for _, v := range semaphores.List() {
			owners[v.Name] = true
		}
	}
	prefix := []byte(f.prefix)
	return func(key []byte) bool {
		if len(owners) == 0 {
			return bytes.HasPrefix(key, prefix)
		}
		stem := bytes.TrimRight(key, "0123456789")
		owner, hasMark := bytes.CutSuffix(stem, []byte("#"))
		isPermit := hasMark && len(stem) < len(key) && owners[string(owner)]
		return !isPermit && bytes.HasPrefix(key, prefix)
	}
}
