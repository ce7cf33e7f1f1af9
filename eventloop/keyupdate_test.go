package eventloop

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// outgoing writes a client's records of TLS 1.3 from the end of its handshake on: package tls sends no key updates.
type outgoing struct {
	t      *testing.T
	secret []byte
	seal   cipher.AEAD
	iv     []byte
	count  uint64
}

// derived is HKDF-Expand-Label of RFC 8446, section 7.1, without a context.
func (o *outgoing) derived(label string, size int) []byte {
	o.t.Helper()
	label = "tls13 " + label
	info := binary.BigEndian.AppendUint16(nil, uint16(size))
	out, err := hkdf.Expand(sha256.New, o.secret, string(info)+string(byte(len(label)))+label+"\x00", size)
	if err != nil {
		o.t.Fatal(err)
	}
	return out
}

func (o *outgoing) use(secret []byte) {
	o.t.Helper()
	o.secret, o.count = secret, 0
	block, err := aes.NewCipher(o.derived("key", 16))
	if err == nil {
		o.seal, err = cipher.NewGCM(block)
	}
	if err != nil {
		o.t.Fatal(err)
	}
	o.iv = o.derived("iv", o.seal.NonceSize())
}

// append appends one record; kind is what it holds: 22 a handshake message, 23 data.
func (o *outgoing) append(b []byte, kind byte, content string) []byte {
	head := binary.BigEndian.AppendUint16([]byte{23, 3, 3}, uint16(len(content)+1+o.seal.Overhead()))
	nonce := bytes.Clone(o.iv)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^o.count)
	o.count++
	return o.seal.Seal(append(b, head...), nonce, append([]byte(content), kind), head)
}

// askForKeys appends a key update that asks for the other side's.
func (o *outgoing) askForKeys(b []byte) []byte {
	o.t.Helper()
	b = o.append(b, 22, "\x18\x00\x00\x01\x01")
	o.use(o.derived("traffic upd", sha256.Size))
	return b
}

// A client that asks for new keys again and again and does not read them is closed as slow, and takes nothing from the others.
func TestTLSKeyUpdateFlood(t *testing.T) {
	r := secureRig(t, nil)
	raw, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_ = raw.(*net.TCPConn).SetReadBuffer(4 << 10) // or it takes megabytes
	_ = raw.SetDeadline(time.Now().Add(realtime.Hang))
	var log bytes.Buffer
	cfg := clientConfig.Clone()
	cfg.MinVersion, cfg.KeyLogWriter = tls.VersionTLS13, &log
	c := tls.Client(raw, cfg)
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	if c.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this machine prefers another cipher")
	}
	var secret []byte
	_, line, _ := strings.Cut(log.String(), "CLIENT_TRAFFIC_SECRET_0 ")
	if _, err := fmt.Sscanf(line, "%x %x", new([]byte), &secret); err != nil {
		t.Fatal(err)
	}
	o := &outgoing{t: t}
	o.use(secret)
	b := o.append(nil, 23, strings.Repeat("-", 43)+"\n")
	const most = 100_000
	asked := 0
	for ; asked < most && err == nil; asked += 8 {
		for range 8 { // package tls bears 16 in a row
			b = o.askForKeys(b)
		}
		_, err = raw.Write(o.append(b, 23, "\n"))
		b = b[:0]
	}
	// The kernel may have buffered all requests before the loop reads them.
	until(t, "the connection to be closed as slow", 5*time.Second, func() bool { return r.e.Stats().SlowCloses == 1 })
	until(t, "a write to fail", 5*time.Second, func() bool {
		_, err := raw.Write(o.append(nil, 23, "\n"))
		return err != nil
	})
	honest := r.dial()
	honest.send(acquire(1, "k"))
	honest.granted(1, "k")
}
