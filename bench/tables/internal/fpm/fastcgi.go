package fpm

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
)

// The kinds of FastCGI records.
const (
	beginRequest = 1
	endRequest   = 3
	parameters   = 4
	stdin        = 5
	stdout       = 6
	stderr       = 7
)

const (
	headerBytes = 8
	longLength  = 1 << 31 // marks a length of four bytes
)

// Get runs the script at an absolute path with a query string, and returns the body of its page. Anything that the script
// logs is an error.
func (p *Pool) Get(ctx context.Context, script, query string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", p.socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	var pairs []byte
	pairs = appendPair(pairs, "REQUEST_METHOD", "GET")
	pairs = appendPair(pairs, "SCRIPT_FILENAME", script)
	pairs = appendPair(pairs, "QUERY_STRING", query)
	request := appendRecord(nil, beginRequest, []byte{0, 1, 0, 0, 0, 0, 0, 0}) // a responder, which closes afterwards
	request = appendRecord(request, parameters, pairs)
	request = appendRecord(request, parameters, nil)
	request = appendRecord(request, stdin, nil)
	if _, err := conn.Write(request); err != nil {
		return "", err
	}
	return readPage(bufio.NewReader(conn))
}

func appendPair(b []byte, name, value string) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(name))|longLength)
	b = binary.BigEndian.AppendUint32(b, uint32(len(value))|longLength)
	return append(b, name+value...)
}

func appendRecord(b []byte, kind byte, content []byte) []byte {
	b = append(b, 1, kind, 0, 1) // version 1, request 1
	b = binary.BigEndian.AppendUint16(b, uint16(len(content)))
	b = append(b, 0, 0) // no padding
	return append(b, content...)
}

func readPage(in io.Reader) (string, error) {
	var page, log strings.Builder
	for {
		kind, content, err := readRecord(in)
		if err != nil {
			return "", err
		}
		switch kind {
		case stdout:
			page.Write(content)
		case stderr:
			log.Write(content)
		case endRequest:
			if log.Len() > 0 {
				return "", fmt.Errorf("the page has logged: %s", log.String())
			}
			_, body, _ := strings.Cut(page.String(), "\r\n\r\n")
			return body, nil
		}
	}
}

func readRecord(in io.Reader) (kind byte, content []byte, err error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return 0, nil, err
	}
	length := int(binary.BigEndian.Uint16(header[4:]))
	padded := make([]byte, length+int(header[6]))
	_, err = io.ReadFull(in, padded)
	return header[1], padded[:length], err
}
