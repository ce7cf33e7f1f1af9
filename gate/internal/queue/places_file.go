package queue

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Options.PlacesFile has a line for each change of a counted place: the visitor's ID, the Unix time until which the place counts, and
// the network. A later line replaces an earlier one. Lines are written at once, so they survive a crash of the gate, but are never
// synced: a place that is lost is counted again at its next poll.
const (
	// placeDrift is how far a place's time may be from the file's. Otherwise each poll would write a line.
	placeDrift = 5 * time.Minute
	// spareLines is how many outdated lines the file may have, beyond one for each place.
	spareLines = 1024
)

// placesFile is the state of Options.PlacesFile. Its owner's mutex guards it.
type placesFile struct {
	inUse bool
	out   *os.File // nil after a failure, until the next sweep
	lines int
}

func (f *placesFile) isStale(places int) bool {
	outgrown := f.lines > 2*places+spareLines
	outlived := f.lines > 0 && places == 0 // addresses are kept no longer than necessary
	return f.inUse && (f.out == nil || outgrown || outlived)
}

func (f *placesFile) close() {
	_ = f.out.Close() // which may be nil; nothing is buffered
	f.out = nil
}

func formatPlace(id uint64, counted countedPlace) string {
	return fmt.Sprintf("%d %d %s\n", id, counted.until.Unix(), counted.from)
}

// parsePlace rejects a line without its line break, which a crash may have cut.
func parsePlace(line string) (id uint64, counted countedPlace, ok bool) {
	fields := strings.Fields(line)
	if len(fields) != 3 || !strings.HasSuffix(line, "\n") {
		return 0, countedPlace{}, false
	}
	id, idErr := strconv.ParseUint(fields[0], 10, 64)
	until, untilErr := strconv.ParseInt(fields[1], 10, 64)
	from, fromErr := netip.ParsePrefix(fields[2])
	return id, countedPlace{from: from, until: time.Unix(until, 0)}, errors.Join(idErr, untilErr, fromErr) == nil
}

// restore takes over the places of the gate's predecessor, which must have closed its port. Without the file, the limit is only
// weaker, so a failure is logged and stops no sale.
func (s *places) restore() {
	if s.opts.PlacesFile == "" || s.opts.PlacesPerAddress == 0 {
		return
	}
	_ = os.MkdirAll(filepath.Dir(s.opts.PlacesFile), 0o700) // rewrite reports a failure
	content, err := os.ReadFile(s.opts.PlacesFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.warnOfFile(err)
	}
	latest := map[uint64]countedPlace{}
	for line := range bytes.Lines(content) {
		id, counted, ok := parsePlace(string(line))
		if !ok {
			s.warnOfFile(fmt.Errorf("%s has a damaged line", s.opts.PlacesFile))
			continue
		}
		latest[id] = counted
	}

	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, counted := range latest {
		if _, known := s.waiters[id]; !known && now.Before(counted.until) {
			counted.until = earlier(counted.until, now.Add(IdleTimeout))
			s.count(id, counted)
		}
	}
	s.file.inUse = true
	s.rewrite()
}

// closeFile leaves the file to the gate's successor.
func (s *places) closeFile() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file.inUse = false
	s.file.close()
}

// save appends a line. It needs mu.
func (s *places) save(id uint64, counted countedPlace) {
	if s.file.out == nil {
		return
	}
	s.file.lines++
	if _, err := s.file.out.WriteString(formatPlace(id, counted)); err != nil {
		s.warnOfFile(err)
		s.file.close()
	}
}

// rewrite replaces the file with one that has only the current places. It needs mu.
func (s *places) rewrite() {
	s.file.close()
	temporary := s.opts.PlacesFile + ".new"
	out, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		s.warnOfFile(err)
		return
	}
	s.file.out, s.file.lines = out, len(s.waiters)
	buffered := bufio.NewWriter(out)
	for id, counted := range s.waiters {
		counted.saved = counted.until
		s.waiters[id] = counted
		_, _ = buffered.WriteString(formatPlace(id, counted)) // Flush reports a failure
	}
	err = buffered.Flush()
	if err == nil {
		err = os.Rename(temporary, s.opts.PlacesFile)
	}
	if err != nil {
		s.warnOfFile(err)
		s.file.close()
	}
}

func (s *places) warnOfFile(err error) {
	s.opts.Faults.Warn("after a restart, --places-per-address counts some waiters only from their next poll", "error", err)
}
