// Command ticketing is the command line; see package cli.
package main

import (
	"context"
	"os"

	"github.com/ticketing-go/ticketing/cmd/internal/cli"
)

func main() {
	w := &cli.World{Environ: os.LookupEnv, In: os.Stdin, Out: os.Stdout, Errs: os.Stderr}
	os.Exit(cli.Run(context.Background(), w, os.Args[1:]))
}
