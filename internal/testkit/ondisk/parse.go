package ondisk

import (
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// form says where a system call has its paths, counted among its descriptors and strings.
type form struct {
	op       string
	path     []int // a descriptor, a name, or a directory's descriptor and a name in it
	fromPath []int
}

// forms has the system calls with which Go changes and syncs files on Linux.
var forms = map[string]form{
	"openat":          {op: "open", path: []int{0, 1}},
	"mkdirat":         {op: "create", path: []int{0, 1}},
	"symlinkat":       {op: "create", path: []int{1, 2}},
	"linkat":          {op: "link", path: []int{2, 3}, fromPath: []int{0, 1}},
	"renameat":        {op: "rename", path: []int{2, 3}, fromPath: []int{0, 1}},
	"renameat2":       {op: "rename", path: []int{2, 3}, fromPath: []int{0, 1}},
	"unlinkat":        {op: "remove", path: []int{0, 1}},
	"write":           {op: "write", path: []int{0}},
	"writev":          {op: "write", path: []int{0}},
	"pwrite64":        {op: "write", path: []int{0}},
	"truncate":        {op: "write", path: []int{0}},
	"ftruncate":       {op: "write", path: []int{0}},
	"fallocate":       {op: "write", path: []int{0}},
	"sendfile":        {op: "write", path: []int{0}},
	"splice":          {op: "write", path: []int{1}},
	"copy_file_range": {op: "write", path: []int{1}},
	"fchown":          {op: "chown", path: []int{0}},
	"fchownat":        {op: "chown", path: []int{0, 1}},
	"fchmod":          {op: "chmod", path: []int{0}},
	"fchmodat":        {op: "chmod", path: []int{0, 1}},
	"fsync":           {op: "fsync", path: []int{0}},
	"fdatasync":       {op: "fdatasync", path: []int{0}},
}

var (
	lineForm = regexp.MustCompile(`^\d+ +(\w+)\((.*)\) += \d`)
	// With -xx, strace writes every byte of a path in hexadecimal, so no path can confuse this.
	pathForm = regexp.MustCompile(`"((?:\\x[0-9a-f]{2})*)"|(?:\d|AT_FDCWD)<([^>]*)>(\(deleted\))?|AT_FDCWD`)
)

// parse returns the effects of a line of strace. Failed calls and strace's own remarks have none.
func parse(line string) ([]call, error) {
	parts := lineForm.FindStringSubmatch(line)
	if parts == nil {
		return nil, nil
	}
	name, arguments := parts[1], parts[2]
	form, known := forms[name]
	if !known {
		return nil, nil
	}
	paths := pathsIn(arguments)
	if form.path[len(form.path)-1] >= len(paths) {
		return nil, fmt.Errorf("a line of strace lacks a path: %q", line)
	}
	c := call{op: form.op, path: resolve(paths, form.path), from: resolve(paths, form.fromPath)}
	if c.op != "open" {
		return []call{c}, nil
	}
	var calls []call
	if strings.Contains(arguments, "O_CREAT") {
		calls = append(calls, call{op: "create", path: c.path})
	}
	if strings.Contains(arguments, "O_TRUNC") {
		calls = append(calls, call{op: "write", path: c.path})
	}
	return calls, nil
}

// pathsIn decodes the descriptors and strings among a call's arguments. A descriptor whose file has
// no name yields "".
func pathsIn(arguments string) (paths []string) {
	for _, match := range pathForm.FindAllStringSubmatch(arguments, -1) {
		decoded, err := hex.DecodeString(strings.ReplaceAll(match[1]+match[2], `\x`, ""))
		deleted := match[3] != "" || strings.HasSuffix(string(decoded), " (deleted)")
		if err != nil || deleted {
			decoded = nil
		}
		paths = append(paths, string(decoded))
	}
	return paths
}

func resolve(paths []string, positions []int) (resolved string) {
	for _, i := range positions {
		if path.IsAbs(paths[i]) {
			resolved = ""
		}
		resolved = path.Join(resolved, paths[i])
	}
	return resolved
}
