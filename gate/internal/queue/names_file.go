package queue

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// A room with codes keeps the name of its sale in Options.SalesDir, so that a restart during an outage changes nothing for the shop.
// The file is never synced: without it, the room only waits for its first reading.
const (
	// saleRefresh is how often the file is written while the sale stays the same.
	saleRefresh = time.Minute
	// salePatience is for how long the file counts after that. A gate that was down for longer may have missed a reset.
	salePatience = 10 * time.Minute

	saleFormat = "%s %d %d\n" // the sale, its opening, and the time of writing, in microseconds since 1970
)

// saleRecord is the content of the file.
type saleRecord struct {
	sale            string
	openAt, written time.Time
}

// file returns "" if the room keeps none.
func (n *Names) file() string {
	q := n.queue
	if q.opts.SalesDir == "" || !q.NeedsCodes() {
		return ""
	}
	return filepath.Join(q.opts.SalesDir, url.QueryEscape(q.opts.Semaphore)+".room")
}

// Restore takes over the sale of the gate's predecessor, unless the room knows one already.
func (n *Names) Restore() {
	content, _ := os.ReadFile(n.file()) // a missing or damaged file is written anew
	var sale string
	var openAt, written int64
	_, err := fmt.Sscanf(string(content), saleFormat, &sale, &openAt, &written)
	if err != nil || n.queue.opts.Now().Sub(time.UnixMicro(written)).Abs() > salePatience {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sale == "" {
		n.sale, n.openAt = sale, time.UnixMicro(openAt)
	}
}

// save writes next, unless the file is recent and has the same sale. Only Follow calls it.
func (n *Names) save(next saleRecord) {
	path, last := n.file(), n.saved
	isCurrent := next.sale == last.sale && next.openAt.Equal(last.openAt) && next.written.Sub(last.written).Abs() < saleRefresh
	if path == "" || next.sale == "" || isCurrent {
		return
	}
	n.saved = next
	_ = os.MkdirAll(filepath.Dir(path), 0o700) // the write reports a failure
	err := os.WriteFile(path+".new", fmt.Appendf(nil, saleFormat, next.sale, next.openAt.UnixMicro(), next.written.UnixMicro()), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		n.queue.opts.Faults.Warn("if this gate restarts during an outage, the shop's check may refuse the orders of codes", "error", err)
	}
}
