package server

import (
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/raftglue"
)

var _ raftglue.TokenBounder = (*member)(nil)

// BoundToken implements raftglue.TokenBounder. A record that cannot be read is skipped: applying it would end this node.
func (*member) BoundToken(highest uint64, record []byte) uint64 {
	var r locktable.Record
	if locktable.DecodeRecord(record, &r) != nil {
		return highest
	}
	return uint64(r.BoundToken(locktable.Token(highest)))
}
