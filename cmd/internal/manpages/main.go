//go:build manpages

// Command manpages writes what is installed beside ticketing into a folder that is laid out as /usr/share: its manual pages, one a
// command, and what bash, zsh and fish read to complete its command lines. All comes from package cli:
//
//	go run -tags manpages ./cmd/internal/manpages DIR
//
// The tag keeps it out of `go install ./cmd/...`.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/ticketing-go/ticketing/cmd/internal/cli"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: manpages DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1], cli.Tree()); err != nil {
		fmt.Fprintln(os.Stderr, "manpages:", err)
		os.Exit(1)
	}
}

func write(dir string, ticketing *cobra.Command) error {
	pages := filepath.Join(dir, "man/man1")
	bash, zsh := filepath.Join(dir, "bash-completion/completions/ticketing"), filepath.Join(dir, "zsh/vendor-completions/_ticketing")
	fish := filepath.Join(dir, "fish/vendor_completions.d/ticketing.fish")
	for _, folder := range []string{pages, filepath.Dir(bash), filepath.Dir(zsh), filepath.Dir(fish)} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return err
		}
	}
	const described = true // what is offered says what it is
	return errors.Join(
		ticketing.GenBashCompletionFileV2(bash, described), ticketing.GenZshCompletionFile(zsh), ticketing.GenFishCompletionFile(fish, described),
		doc.GenManTree(ticketing, &doc.GenManHeader{Title: "TICKETING", Section: "1", Source: "Ticketing", Manual: "Ticketing"}, pages),
	)
}
