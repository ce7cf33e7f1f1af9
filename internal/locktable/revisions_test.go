package locktable

import "testing"

func TestHistoryOutdatesRevisions(t *testing.T) {
	h := newHistory(0)
	seq := uint64(0)
	change := func(name string) uint64 {
		seq++
		h.add(&SemaphoreEvent{Seq: seq, Micros: 1_800_000_000_000_000 + seq, Semaphore: SemaphoreView{Name: name}}, &SemaphoreView{}, false)
		return h.revision()
	}
	want := func(what string, got *OutdatedError, since int, complete bool) {
		t.Helper()
		if got == nil || len(got.Since) != since || got.Complete != complete {
			t.Errorf("%s: %#v, want %d changes, complete %v", what, got, since, complete)
		}
	}

	empty, created := h.revision(), change("door")
	change("other")
	if empty == 0 || h.outdates("door", created) != nil || h.outdates("new", empty) != nil {
		t.Error("a change of another semaphore has outdated a revision")
	}
	want("before the creation", h.outdates("door", empty), 1, true)
	want("the same count at another time", h.outdates("door", created+1), 0, true)
	want("a count that is still to come", h.outdates("door", created<<8), 0, true)

	latest := change("door")
	want("after a change", h.outdates("door", created), 1, true)
	want("restored at a later change", newHistory(seq).outdates("door", created), 0, false)
	want("restored at that change", newHistory(seq).outdates("door", latest), 0, true)

	for range rememberedChanges {
		change("other")
	}
	if h.outdates("door", latest) != nil {
		t.Error("a revision is forgotten early")
	}
	change("other")
	want("forgotten", h.outdates("door", latest), 0, false)
}
