package httpapi

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"
	"time"
)

// directResponse is the http.ResponseWriter of a direct connection. The handler must set the
// Content-Type of a body, and any Content-Length that it sets must be right.
type directResponse struct {
	out     *bufio.Writer // keeps the first error for finish
	serving context.Context
	header  http.Header
	status  int
	last    bool // the connection closes after this response
	body    []byte
	stream  io.Writer // out or its chunks; nil until the header has ended
}

func (w *directResponse) Header() http.Header { return w.header }

func (w *directResponse) WriteHeader(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	w.last = w.last || w.header.Get("Connection") == "close" || w.serving.Err() != nil
	if w.last {
		w.header.Set("Connection", "close")
	}
	w.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	_, _ = w.out.WriteString("HTTP/1.1 " + strconv.Itoa(status) + " " + http.StatusText(status) + "\r\n")
	_ = w.header.Write(w.out)
	if status == http.StatusNoContent || w.header["Content-Length"] != nil {
		_, _ = w.out.WriteString("\r\n")
		w.stream = w.out
	}
}

// Write streams a long body, so that a slow reader holds no memory beyond the handler's limits.
func (w *directResponse) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.stream == nil && len(w.body)+len(b) <= maxUnchunkedBytes {
		w.body = append(w.body, b...)
		return len(b), nil
	}
	if w.stream == nil {
		_, _ = w.out.WriteString("Transfer-Encoding: chunked\r\n\r\n")
		w.stream = httputil.NewChunkedWriter(w.out)
		_, _ = w.stream.Write(w.body)
	}
	return w.stream.Write(b)
}

func (w *directResponse) finish() error {
	w.WriteHeader(http.StatusOK)
	if w.stream == nil {
		_, _ = w.out.WriteString("Content-Length: " + strconv.Itoa(len(w.body)) + "\r\n\r\n")
		_, _ = w.out.Write(w.body)
	} else if w.stream != w.out {
		_, _ = w.out.WriteString("0\r\n\r\n") // the last chunk
	}
	return w.out.Flush()
}
