package queue

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// A room keeps its saleRecord in Options.SalesDir, so that a restart changes the name of no visit, even during an outage.
// The file is never synced: without it, the room only waits for its first reading, and names all visits after that.
const (
	// saleRefresh is how often the file is written while the sale stays the same, and nobody is admitted.
	saleRefresh = time.Minute
	// salePatience is for how long its sale counts as the current one. A gate that was down for longer may have missed a reset.
	salePatience = 10 * time.Minute
)

// file returns "" if the room keeps none.
func (n *Names) file() string {
	opts := &n.queue.opts
	if opts.SalesDir == "" {
		return ""
	}
	return filepath.Join(opts.SalesDir, url.QueryEscape(opts.Semaphore)+".room")
}

// Restore takes over the sales of the gate's predecessor, unless the room knows one already.
func (n *Names) Restore() {
	content, _ := os.ReadFile(n.file()) // a missing or damaged file is replaced
	var record saleRecord
	if json.Unmarshal(content, &record) != nil {
		return
	}
	if n.queue.opts.Now().Sub(record.Written).Abs() > salePatience {
		record.begin("")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.record.Current.Sale == "" {
		n.record = record
	}
}

// save writes next, unless the file is recent, has the same sale, and covers the admissions up to namedUpTo. Only Follow calls it.
func (n *Names) save(next saleRecord, namedUpTo int64) {
	path, last := n.file(), n.saved
	next.Written = n.queue.opts.Now()
	isSame := next.Current.Sale == last.Current.Sale && next.OpenAt.Equal(last.OpenAt) && namedUpTo <= last.Current.Until
	isRecent := next.Written.Sub(last.Written).Abs() < saleRefresh
	if path == "" || next.Current.Sale == "" || (isSame && isRecent) {
		return
	}
	n.saved = next
	_ = os.MkdirAll(filepath.Dir(path), 0o700) // the write reports a failure
	content, err := json.Marshal(next)
	if err == nil {
		err = os.WriteFile(path+".new", content, 0o600)
	}
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		n.queue.opts.Faults.Warn("if this gate restarts, it may not know the sale in which a buyer was admitted", "error", err)
	}
}
