package audit

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"slices"
)

const (
	// lookBackBytes is how much of the end of an audit Last reads at most: some 350,000 events.
	lookBackBytes = 64 << 20
	blockBytes    = 1 << 20
)

// Last returns the last ends of grants of a key, newest first and most of them at most. It reads back no further than
// lookBackBytes: since is then the time of the oldest event that it has read, and else empty.
func Last(dir, key string, most int) (ends []Event, since string, err error) {
	quoted := line{}
	quoted.quote([]byte(key))
	b := &lookBack{key: key, quoted: quoted.b, most: most, left: lookBackBytes}
	for _, path := range slices.Backward(filesByAge(dir)) {
		if err := b.file(path); err != nil && !os.IsNotExist(err) { // it may just have been deleted
			return nil, "", err
		}
		if len(b.ends) >= most || b.left <= 0 {
			break
		}
	}
	if len(b.ends) < most && b.left <= 0 {
		since = b.oldest
	}
	return b.ends, since, nil
}

// lookBack reads files from their end.
type lookBack struct {
	key    string
	quoted []byte
	most   int
	left   int // bytes that may still be read
	block  []byte
	ends   []Event
	oldest string
}

func (b *lookBack) file(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	end, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	var rest []byte // the end of a line that begins in the block before
	for end > 0 && b.left > 0 && len(b.ends) < b.most {
		n := min(end, blockBytes)
		b.block = append(slices.Grow(b.block[:0], int(n)+len(rest))[:n], rest...)
		if _, err := file.ReadAt(b.block[:n], end-n); err != nil {
			return err
		}
		end -= n
		b.left -= int(n)
		whole := 0
		if end > 0 {
			whole = bytes.IndexByte(b.block, '\n') + 1
		}
		rest = bytes.Clone(b.block[:whole])
		b.lines(b.block[whole:])
	}
	return nil
}

// lines takes the ends of the key from whole lines; the last may be one that is still being written.
func (b *lookBack) lines(text []byte) {
	if first, _, _ := bytes.Cut(text, []byte{'\n'}); len(first) > 0 {
		var e Event
		if json.Unmarshal(first, &e) == nil && e.Time != "" {
			b.oldest = e.Time
		}
	}
	var found []Event
	for {
		at := bytes.Index(text, b.quoted)
		if at < 0 {
			break
		}
		begin, length := bytes.LastIndexByte(text[:at], '\n')+1, bytes.IndexByte(text[at:], '\n')
		if length < 0 {
			length = len(text) - at
		}
		var e Event
		if json.Unmarshal(text[begin:at+length], &e) == nil && e.Event != Grant && e.Token != 0 && slices.Contains(e.Keys, b.key) {
			found = append(found, e)
		}
		text = text[at+length:]
	}
	slices.Reverse(found)
	b.ends = append(b.ends, found[:min(len(found), b.most-len(b.ends))]...)
}
