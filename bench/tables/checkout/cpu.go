package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// tick is the unit of CPU time in /proc.
const tick = 10 * time.Millisecond

// A part is a kind of process whose CPU time is reported.
type part int

const (
	nodesPart part = iota
	shopPart
	storesPart // the databases and Redis
	relayPart  // this process
	parts
)

// split is the CPU time of each part.
type split [parts]time.Duration

// process is a line of /proc/PID/stat.
type process struct {
	name   string
	parent int
	cpu    time.Duration
	reaped time.Duration // of its children that have ended
}

// readSplit returns the CPU time of this process and its descendants so far.
func readSplit() (split, error) {
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return split{}, err
	}
	processes := map[int]process{}
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err != nil { // the process has ended
			continue
		}
		pid, p, err := parseProcess(string(line))
		if err != nil {
			return split{}, fmt.Errorf("%s: %w", file, err)
		}
		processes[pid] = p
	}
	return splitOf(processes, os.Getpid()), nil
}

// splitOf counts each descendant of self for the part of the child that it stems from.
func splitOf(processes map[int]process, self int) split {
	total := split{relayPart: processes[self].cpu}
	for _, p := range processes {
		child := p
		for child.parent != self && child.parent != 0 {
			child = processes[child.parent]
		}
		if child.parent == self {
			total[partOf(child.name)] += p.cpu + p.reaped
		}
	}
	return total
}

func partOf(program string) part {
	switch program {
	case "ticketingd":
		return nodesPart
	case "shop", "python":
		return shopPart
	}
	return storesPart
}

// parseProcess reads the fields of proc_pid_stat(5). The name can contain spaces and parentheses.
func parseProcess(line string) (pid int, p process, err error) {
	id, rest, _ := strings.Cut(line, " (")
	end := strings.LastIndex(rest, ") ")
	if end < 0 {
		return 0, p, errors.New("no process name")
	}
	var skip string
	var user, system, childUser, childSystem time.Duration
	_, err = fmt.Sscan(rest[end+len(") "):], &skip, &p.parent, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip,
		&user, &system, &childUser, &childSystem)
	if err != nil {
		return 0, p, err
	}
	p.name = rest[:end]
	p.cpu = (user + system) * tick
	p.reaped = (childUser + childSystem) * tick
	pid, err = strconv.Atoi(id)
	return pid, p, err
}
