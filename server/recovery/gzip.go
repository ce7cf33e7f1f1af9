package recovery

import (
	"bufio"
	"compress/gzip"
	"errors"
	"io"
)

// paddedGzipReader reads gzip streams that may be followed by zeros, which bsdtar adds when it
// writes to a pipe. A gzip.Reader would take those for another stream.
type paddedGzipReader struct {
	in     *bufio.Reader
	stream gzip.Reader
}

func newPaddedGzipReader(in *bufio.Reader) (io.Reader, error) {
	r := &paddedGzipReader{in: in}
	return r, r.nextStream()
}

func (r *paddedGzipReader) Read(b []byte) (int, error) {
	for {
		n, err := r.stream.Read(b)
		if !errors.Is(err, io.EOF) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
		if err := r.nextStream(); err != nil {
			return 0, err
		}
	}
}

// nextStream returns io.EOF if only zeros are left.
func (r *paddedGzipReader) nextStream() error {
	for {
		next, err := r.in.Peek(1)
		if err != nil {
			return err
		}
		if next[0] != 0 {
			break
		}
		_, _ = r.in.Discard(1) // the byte is buffered
	}
	err := r.stream.Reset(r.in)
	r.stream.Multistream(false)
	return err
}
