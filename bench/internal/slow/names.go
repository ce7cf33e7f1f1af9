package slow

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"
)

// maxQueryBytes is the limit of DNS over UDP.
const maxQueryBytes = 512

// nameServer answers DNS queries for some IPv4 addresses. While it is down it drops them, so resolvers wait for their timeout.
type nameServer struct {
	conn    net.PacketConn
	hosts   map[string]netip.Addr
	down    atomic.Bool
	serving sync.WaitGroup
}

func startNameServer(address string, hosts map[string]netip.Addr) (*nameServer, error) {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	n := &nameServer{conn: conn, hosts: hosts}
	n.serving.Go(n.serve) // close ends it
	return n, nil
}

func (n *nameServer) serve() {
	buf := make([]byte, maxQueryBytes)
	for {
		size, from, err := n.conn.ReadFrom(buf)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if n.down.Load() || query.Unpack(buf[:size]) != nil || len(query.Questions) != 1 {
			continue
		}
		reply, err := n.answer(query.ID, query.Questions[0]).Pack()
		if err == nil {
			_, _ = n.conn.WriteTo(reply, from) // a resolver retries
		}
	}
}

func (n *nameServer) answer(id uint16, q dnsmessage.Question) *dnsmessage.Message {
	reply := &dnsmessage.Message{
		ID: id, Response: true, Authoritative: true,
		Questions: []dnsmessage.Question{q},
	}
	host, known := n.hosts[strings.TrimSuffix(q.Name.String(), ".")]
	if !known {
		reply.RCode = dnsmessage.RCodeNameError
	} else if q.Type == dnsmessage.TypeA {
		reply.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: host.As4()},
		}}
	}
	return reply
}

func (n *nameServer) close() error {
	defer n.serving.Wait()
	return n.conn.Close()
}
