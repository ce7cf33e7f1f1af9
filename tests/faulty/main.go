// Command faulty runs the server of package faulty, whose comment describes the language of its scripts. Lines come from
// the files named as arguments, and then from standard input; when that ends, so does the server.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
)

func main() {
	bind := flag.String("bind", "127.0.0.1:0", "where to listen, `IP:port`")
	secret := flag.String("token", "", "client token that clients must know; a test's, never a real one")
	flag.Parse()
	l, err := net.Listen("tcp", *bind)
	if err != nil {
		fail(err)
	}
	out := json.NewEncoder(os.Stdout)
	s := faulty.Serve(l, *secret, func(e faulty.Event) {
		if err := out.Encode(e); err != nil {
			os.Exit(1) // nobody reads any more
		}
	})
	for _, name := range flag.Args() {
		f, err := os.Open(name)
		if err != nil {
			fail(err)
		}
		follow(s, f)
		f.Close()
	}
	follow(s, os.Stdin)
	s.Close()
}

// follow carries the lines out and says of each when it was, so that a test in another process knows what holds from then on.
func follow(s *faulty.Server, script io.Reader) {
	lines := bufio.NewScanner(script)
	done := json.NewEncoder(os.Stdout) // of its own: events come from other goroutines
	for lines.Scan() {
		if err := s.Do(lines.Text()); err != nil {
			fail(fmt.Errorf("%s: %w", lines.Text(), err))
		}
		if err := done.Encode(faulty.Event{Event: "line", Text: lines.Text()}); err != nil {
			os.Exit(1) // nobody reads any more
		}
	}
	if err := lines.Err(); err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "faulty:", err)
	os.Exit(2)
}
