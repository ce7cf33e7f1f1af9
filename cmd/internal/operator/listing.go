package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// sampleNote explains answer.Keys.Partial.
const sampleNote = "partial list: the keys without waiters are only a sample"

var errStalled = fmt.Errorf("the listing made no progress for %v: %w", adminTimeout, context.DeadlineExceeded)

// keys lists keys, and waits for as long as the node's scan advances. progress may be nil.
func (p *pages) keys(ctx context.Context, prefix, sort string, limit int, progress func(answer.Progress)) (answer.Keys, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(adminTimeout, func() { cancel(errStalled) })
	defer stall.Stop()

	q := url.Values{"prefix": {prefix}, "sort": {sort}, "limit": {strconv.Itoa(limit)}, "progress": {"true"}}
	body, err := p.ask(ctx, "/keys?"+q.Encode(), nil)
	if err != nil {
		return answer.Keys{}, err
	}
	defer body.Close()
	limited := &io.LimitedReader{R: body}
	values := json.NewDecoder(limited)
	for {
		var next struct {
			answer.Keys
			*answer.Progress
		}
		limited.N = adminMax
		if err := values.Decode(&next); err != nil {
			return answer.Keys{}, fmt.Errorf("%s: incomplete response from the admin API: %w", p.nodes[0], err)
		}
		if next.Progress == nil {
			return next.Keys, nil
		}
		stall.Reset(adminTimeout)
		if progress != nil {
			progress(*next.Progress)
		}
	}
}

// progressLine shows the progress of a scan on a terminal, and nothing elsewhere.
type progressLine struct {
	terminal *os.File // nil: none
	shown    bool
}

const eraseLine = "\r\x1b[K"

func newProgressLine(out io.Writer) *progressLine {
	file, ok := out.(*os.File)
	if !ok {
		return &progressLine{}
	}
	if _, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ); err != nil {
		return &progressLine{}
	}
	return &progressLine{terminal: file}
}

func (l *progressLine) show(p answer.Progress) {
	if l.terminal != nil {
		fmt.Fprintf(l.terminal, "%sscanned %d of %d keys", eraseLine, p.Scanned, p.Total)
		l.shown = true
	}
}

func (l *progressLine) clear() {
	if l.shown {
		fmt.Fprint(l.terminal, eraseLine)
	}
}
