package settings

import (
	"errors"
	"net"
	"strconv"

	"github.com/ticketing-go/ticketing/internal/statedir"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// dataDir fills in the default of DATA_DIR.
func (c *checker) dataDir() error {
	_, given := c.src.values["DATA_DIR"]
	name := c.s.defaultDirName()
	if given || name == "" {
		return nil
	}
	dir, err := statedir.Path(c.src.home, name)
	switch {
	case err == nil:
		c.s.DataDir = dir
		c.s.DataDirUnset = true
	case c.src.startedAsUpstream && !errors.Is(err, statedir.ErrForeignState): // upstream's server runs on a read-only file system
		c.warn("the default of DATA_DIR is unusable, so all state is in memory: %v", err)
	default:
		return c.bad("DATA_DIR", "the default is unusable (%v); name a directory, or write off to forget every holder at a restart", err)
	}
	return nil
}

// defaultDirName returns "" for a node on port 0, whose address no later start will have. A standalone
// node's name depends only on its port, so that it survives a change from loopback to all addresses.
func (s *Settings) defaultDirName() string {
	if s.Clustered() {
		host, port, _ := net.SplitHostPort(s.Advertise) // checker.cluster refuses a malformed one
		return "member-" + host + "-" + port
	}
	first := append(s.Listeners(), Listener{Addr: s.HTTPBind})[0]
	_, port, _ := splitAddress(first.Addr)
	if port == 0 {
		return ""
	}
	return "node-" + strconv.Itoa(port)
}

// persist fills in the default of PERSIST, and checks it against the settings that it depends on.
func (c *checker) persist() error {
	s := c.s
	given := c.src.values["PERSIST"].from != ""
	if !given && s.DataDir != "" {
		s.PersistAll = s.HTTPBind != "" || storelayout.HoldsStandaloneLog(s.DataDir) || storelayout.IsRecovered(s.DataDir)
	}
	switch {
	case s.PersistAll && s.DataDir == "":
		return c.bad("PERSIST", "requires DATA_DIR")
	case s.Clustered():
		if !s.PersistAll && given {
			c.warn("PERSIST is ignored: a cluster member with DATA_DIR always persists all state")
		}
		s.PersistAll = false
	case !s.PersistAll && s.DataDir != "" && s.HTTPBind != "":
		return c.bad("PERSIST", "HTTP_BIND with DATA_DIR requires PERSIST=all: with tokens, a restart would forget every "+
			"reservation and grant nothing until their leases had expired. The migration to all is one-way")
	}
	return nil
}
