package connlimit

import "time"

// drainPoll is how often Drain counts the connections.
const drainPoll = 2 * time.Millisecond

// Drain closes the listener, and waits for up to limit until its connections have ended. The server
// must meanwhile send "Connection: close" with each response.
//
// Call it before http.Server.Shutdown, which takes a busy connection for idle between two requests,
// and so loses the one that is on its way.
func (l *Listener) Drain(limit time.Duration) {
	_ = l.Close() // a failed server has closed it
	deadline := time.Now().Add(limit)
	for l.count() > 0 && time.Now().Before(deadline) {
		time.Sleep(drainPoll)
	}
}

func (l *Listener) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open)
}
