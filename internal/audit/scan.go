package audit

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/input"
)

// scanner reads the events of an audit file, which may have passed through an editor or a shell redirection.
type scanner struct {
	lines *input.Scanner
	line  input.Line // of the last event
	text  string     // of the last line read, valid or not; empty if reading failed
	torn  error      // set if the file ends in the middle of an event, as after a crash
}

func newScanner(file *os.File) *scanner { return &scanner{lines: input.NewScanner(file, file.Name())} }

// next returns io.EOF after the last complete event.
func (s *scanner) next() (Event, error) {
	for {
		line, err := s.lines.Next()
		s.text = line.Text
		if err != nil {
			return Event{}, err
		}
		if line.Text[0] == '#' || strings.HasPrefix(line.Text, "//") {
			continue
		}
		var e Event
		err = json.Unmarshal([]byte(line.Text), &e)
		_, isSyntax := errors.AsType[*json.SyntaxError](err)
		cutShort := isSyntax && !line.Terminated
		looksLikeAudit := s.line.Number > 0 || line.Text[0] == '{'
		switch {
		case cutShort && looksLikeAudit:
			s.torn = line.Errorf("the last event is incomplete and was skipped")
			return Event{}, io.EOF
		case err != nil:
			return Event{}, line.Errorf("not an audit event (%v); expected uncompressed text in UTF-8, with one JSON object per line", err)
		case !utf8.ValidString(line.Text): // package json would replace the bytes, and so change a key
			return Event{}, line.Errorf("unknown encoding; save the file as UTF-8")
		case e.Event == "" || strings.Trim(e.Event, "abcdefghijklmnopqrstuvwxyz_") != "": // "Grant" would be read as the end of a hold
			return Event{}, line.Errorf(`not an audit event: the "event" field is missing or not a lower-case event name`)
		case (e.Event == Waiter || e.Event == Promote) != (e.WaiterSeq != 0):
			return Event{}, line.Errorf(`not an audit event: waiter and promote events, and no others, have a "waiter_seq"`)
		}
		s.line = line
		return e, nil
	}
}

// firstEvent returns the begin event of a file, or io.EOF if it has not been written.
func firstEvent(path string) (Event, error) {
	file, err := os.Open(path)
	if err != nil {
		return Event{}, err
	}
	defer func() { _ = file.Close() }()
	s := newScanner(file)
	e, err := s.next()
	if err != nil {
		return e, err
	}
	if e.Event != Begin {
		return e, s.line.Errorf("the begin event is missing; pass complete files from AUDIT_DIR")
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return e, &input.Error{Path: path, Cause: "a pipe cannot be checked, because it must be read twice; save it to a file"}
	}
	return e, nil
}
