// Package testdns gives tests a name server that loses queries.
package testdns

import (
	"context"
	"net"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// maxQueryBytes is the limit of DNS over UDP.
const maxQueryBytes = 512

// Lossy returns a resolver whose server ignores that many queries, and then closes lost. From then
// on, every name has the address 127.0.0.1.
func Lossy(t *testing.T, queries int) (resolver *net.Resolver, lost <-chan struct{}) {
	t.Helper()
	server, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	ignored := make(chan struct{})
	go func() { // ends when the test's cleanup closes the socket
		for range queries {
			_, _ = server.Read(make([]byte, maxQueryBytes))
		}
		close(ignored)
		serve(server)
	}()
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.DialUDP("udp", nil, server.LocalAddr().(*net.UDPAddr))
	}
	return &net.Resolver{PreferGo: true, Dial: dial}, ignored
}

func serve(server net.PacketConn) {
	query := make([]byte, maxQueryBytes)
	for {
		size, from, err := server.ReadFrom(query)
		if err != nil {
			return
		}
		reply, err := answer(query[:size])
		if err == nil {
			_, _ = server.WriteTo(reply, from) // the resolver may have left
		}
	}
}

func answer(query []byte) ([]byte, error) {
	var message dnsmessage.Message
	if err := message.Unpack(query); err != nil {
		return nil, err
	}
	message.Response = true
	message.Authoritative = true
	for _, question := range message.Questions {
		if question.Type == dnsmessage.TypeA {
			message.Answers = append(message.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
				Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
			})
		}
	}
	return message.Pack()
}
