package ondisk

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// call is a system call that has changed or synced a file.
type call struct {
	op   string
	path string
	from string // the old name of a rename or a link
}

func (c call) String() string { return c.op + " " + c.path }

func (c call) matches(pattern string) bool {
	matched, _ := path.Match(pattern, c.String()) // a malformed pattern permits and finds nothing
	return matched
}

func (c call) addsName() bool { return c.op == "create" || c.op == "link" || c.op == "rename" }

// syncedBy reports whether sync makes the change c durable.
func (c call) syncedBy(sync call) bool {
	switch {
	case c.addsName(), c.op == "remove":
		return sync.path == path.Dir(c.path)
	case c.op == "write":
		return sync.path == c.path
	default:
		return sync.path == c.path && sync.op == "fsync"
	}
}

func within(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }

// cache is what a power cut could lose.
type cache struct {
	names    []string // of all files, because an open with O_CREAT may find its file
	unsynced []call
}

// check applies the calls of a step. It returns those that had an effect, and the broken rules.
func (k *cache) check(calls []call, rules []Rule) (done, faults []string) {
	awaited := slices.Clone(rules)
	for _, c := range calls {
		if c.op == "create" && slices.Contains(k.names, c.path) {
			continue
		}
		commits := c.from != ""
		for i := range awaited {
			rule := &awaited[i]
			if c.matches(rule.barrier) {
				rule.barrier = ""
				commits = true
			}
			if len(rule.order) > 0 && c.matches(rule.order[0]) {
				rule.order = rule.order[1:]
			}
		}
		if commits {
			faults = append(faults, k.faults("before "+c.String(), c.from, rules)...)
		}
		k.apply(c)
		done = append(done, c.String())
	}
	faults = append(faults, k.faults("at the end", "", rules)...)
	for _, rule := range awaited {
		if rule.barrier != "" {
			faults = append(faults, fmt.Sprintf("%q is missing", rule.barrier))
		}
		if len(rule.order) > 0 {
			faults = append(faults, fmt.Sprintf("%q is missing or out of order", rule.order[0]))
		}
	}
	if len(done) == 0 {
		faults = append(faults, "the step has changed and synced nothing")
	}
	return done, faults
}

// faults lists the unsynced changes that no rule permits. A temporary name needs no sync.
func (k *cache) faults(when, temporary string, rules []Rule) (faults []string) {
	for _, change := range k.unsynced {
		permitted := slices.ContainsFunc(rules, func(rule Rule) bool { return change.matches(rule.unsynced) })
		if !permitted && change != (call{op: "create", path: temporary}) {
			faults = append(faults, fmt.Sprintf("%q is not synced %s", change, when))
		}
	}
	return faults
}

func (k *cache) apply(c call) {
	switch c.op {
	case "fsync", "fdatasync":
		k.unsynced = slices.DeleteFunc(k.unsynced, func(change call) bool { return change.syncedBy(c) })
	case "create", "link":
		if !slices.Contains(k.names, c.path) {
			k.names = append(k.names, c.path)
			k.note(c)
		}
	case "remove":
		k.unname(c.path)
		k.forget(c.path)
	case "rename":
		k.rename(c.from, c.path)
	default:
		k.note(c)
	}
}

func (k *cache) note(change call) {
	change.from = ""
	if !slices.Contains(k.unsynced, change) {
		k.unsynced = append(k.unsynced, change)
	}
}

// unname notes that a name is gone. One whose creation was never synced needs no sync to go.
func (k *cache) unname(name string) {
	wasNew := slices.Contains(k.unsynced, call{op: "create", path: name})
	k.unsynced = slices.DeleteFunc(k.unsynced, func(change call) bool { return change.path == name && change.addsName() })
	if !wasNew {
		k.note(call{op: "remove", path: name})
	}
}

// forget drops a file or directory that is gone, but not the removal of its name.
func (k *cache) forget(name string) {
	k.names = slices.DeleteFunc(k.names, func(known string) bool { return within(known, name) })
	k.unsynced = slices.DeleteFunc(k.unsynced, func(change call) bool {
		return within(change.path, name) && change != call{op: "remove", path: name}
	})
}

func (k *cache) rename(from, to string) {
	k.forget(to)
	k.note(call{op: "rename", path: to})
	if from == "" { // it comes from outside the root
		k.names = append(k.names, to)
		return
	}
	k.unname(from)
	for i, known := range k.names {
		if within(known, from) {
			k.names[i] = to + strings.TrimPrefix(known, from)
		}
	}
	for i, change := range k.unsynced {
		if within(change.path, from) && change != (call{op: "remove", path: from}) {
			k.unsynced[i].path = to + strings.TrimPrefix(change.path, from)
		}
	}
}
