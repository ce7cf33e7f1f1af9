package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

func TestOnlyACompleteTableIsWritten(t *testing.T) {
	t.Setenv(idle.WaitVariable, "0")
	const document = "before\n<!-- x: written by sh -->\nold\n<!-- end of x: written by sh -->\nafter\n"
	file := filepath.Join(t.TempDir(), "figures.md")
	if err := os.WriteFile(file, []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(name, script string) (string, error) {
		err := publish([]string{name, "sh", "--write", file, "-c", script}, io.Discard)
		text, readErr := os.ReadFile(file)
		if readErr != nil {
			t.Fatal(readErr)
		}
		return string(text), err
	}

	if text, err := run("y", "echo '| a |'"); !errors.Is(err, paper.ErrNoMarks) || text != document {
		t.Errorf("without marks: %v\n%s", err, text)
	}
	if text, err := run("x", "echo progress"); !errors.Is(err, errNoTable) || text != document {
		t.Errorf("without a table: %v\n%s", err, text)
	}
	text, err := run("x", "echo '| a |'; exit 1")
	if _, failed := errors.AsType[*exec.ExitError](err); !failed || text != document {
		t.Errorf("after a failure: %v\n%s", err, text)
	}
	text, err = run("x", "echo progress; echo '| a |'; echo '| 1 |'; echo ok")
	if err != nil || strings.Contains(text, "\nold\n") || !strings.HasSuffix(text, ".\n\n| a |\n| 1 |\n<!-- end of x: written by sh -->\nafter\n") {
		t.Errorf("with a table: %v\n%s", err, text)
	}
	text, err = run("x", "echo '| a |'; echo 'Versions: Redis 8.'")
	if err != nil || !strings.Contains(text, "| a |\n\nVersions: Redis 8.\n<!-- end") {
		t.Errorf("with versions: %v\n%s", err, text)
	}
	text, err = run("x", "echo 'Rounds: 4.'; echo; echo '| a |'")
	if err != nil || !strings.Contains(text, ".\n\nRounds: 4.\n\n| a |\n<!-- end") {
		t.Errorf("with rounds: %v\n%s", err, text)
	}

	t.Setenv(idle.WaitVariable, "invalid")
	if after, err := run("x", "echo '| b |'"); err == nil || after != text {
		t.Errorf("after a failed check for an idle machine: %v\n%s", err, after)
	}
}
