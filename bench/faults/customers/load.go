package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
)

// load reads a client token from standard input, and prints "running" once locks are granted and
// buyers are admitted. When the input ends, it waits until both happen again, and checks all that
// the clients have seen.
func load(args []string) error {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	members := flags.String("members", "", "the members' advertised addresses, separated by commas")
	gate := flags.String("gate", "http://ticketing-gate:8080/", "a protected page")
	roots := flags.String("roots", "", "CA certificates in PEM, if the members use TLS")
	above := flags.Uint64("above", 0, "a fencing token that all grants must exceed")
	gatesStop := flags.Bool("gates-stop", false, "all gates stop at once, so admitted buyers' requests may fail")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var token string
	if _, err := fmt.Scanln(&token); err != nil {
		return fmt.Errorf("reading the client token: %w", err)
	}

	s, err := startSale(*gate)
	if err != nil {
		return err
	}
	route, err := routeTo(strings.Split(*members, ","), *roots)
	if err != nil {
		return err
	}
	l, err := startLocks(route, token, *above)
	if err != nil {
		return err
	}
	fmt.Println("running")
	_, _ = io.Copy(io.Discard, os.Stdin)

	err = errors.Join(s.finish(), l.finish())
	if s.failed.Load() > 0 && !*gatesStop {
		return errors.Join(err, errors.New("requests of admitted buyers failed"))
	}
	return err
}
