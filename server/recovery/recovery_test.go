package recovery

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

func TestInvalidArguments(t *testing.T) {
	for _, args := range [][]string{
		{}, {""}, {"old", ""}, {"a", "b", "c"}, {"old", "--force"}, {"old", "--strict=no"}, {"old", "--strict", "--accept-loss"},
		{"old", "new", "--grace"}, {"old", "new", "--grace", "0"},
		{"old", "--to", ""}, {"old", "--to", "--strict"}, {"old", "new", "--to", "a"}, {"old", "--wait", "5"},
		{"old", "--to", "a", "--grace", ""}, {"old", "--to", "a", "--first-token", ""}, {"old", "--to", "a", "--grace", "0.5"},
		{"old", "--first-token", "5", "--grace", "0"},
		{"old", "new", "--first-token", "0", "--grace", "0"},
		{"old", "new", "--first-token", "18446744073709551615", "--grace", "0"},
		{"old", "new", "--first-token", "5", "--grace", "-1"},
		{"old", "new", "--first-token", "5", "--grace", "86401"},
	} {
		if err := Run(args, io.Discard, io.Discard); !errors.Is(err, ErrUsage) {
			t.Errorf("%q: got %v, want %v", args, err, ErrUsage)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("--grace=30 old --first-token 7 new")
	f.Add("- --to a,b:7 --first-token auto --wait 1m")
	f.Add("old new --help")
	f.Fuzz(func(t *testing.T, line string) {
		cmd, err := parse(strings.Split(line, " "))
		switch terms := cmd.standalone; {
		case err != nil && !errors.Is(err, ErrUsage):
			t.Errorf("%v is no usage error", err)
		case err != nil || cmd.help:
		case cmd.oldDir == "":
			t.Error("accepted without OLD_DIR")
		case cmd.to != nil && (cmd.newDir != "" || len(cmd.to.peers) == 0):
			t.Errorf("accepted %+v", cmd)
		case terms != nil && (cmd.newDir == "" || (terms.FirstToken == 0) != cmd.autoToken || terms.Grace < 0 || terms.Grace > maxGrace):
			t.Errorf("accepted %+v", terms)
		}
	})
}

func TestDirectoriesWithoutAState(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"it has no identity.json": {"notes.txt": ""},
		"only PERSIST=all":        {"single.json": `{"version": 1, "starts": 1}`},
		"single.json: malformed":  {"single.json": `{"version": 1}`},
		"server: it holds no":     {"server/single.json": `{"version": 2}`},
		"never joined":            {"identity.json": `{"version": 1}`},
		"newer version":           {"identity.json": `{"version": 3, "formed": "yes"}`},
		"malformed":               {"identity.json": `{}`},
		"unexpected end":          {"identity.json": `{`},
		"result of a recovery":    {"identity.json": `{"version": 2, "recovered": {}}`},
		"its log is missing":      {"identity.json": `{"version": 1, "formed": true}`},
	} {
		dir, target := t.TempDir(), filepath.Join(t.TempDir(), "new")
		for name, content := range files {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		var out bytes.Buffer
		err := Run([]string{dir, target}, &out, &out)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") || out.Len() > 0 {
			t.Errorf("got %v and %q, want one line with %q", err, &out, want)
		}
		if _, err := os.Stat(target); err == nil {
			t.Errorf("%s: the target was created", want)
		}
	}
}

func TestNewerFormatIsAnError(t *testing.T) {
	if err := checkFormat([]byte{locktable.LatestFormat() + 1}); !errors.Is(err, errNewerFormat) {
		t.Errorf("got %v, want %v", err, errNewerFormat)
	}
}

func TestStandaloneNodeNeedsAHigherFirstToken(t *testing.T) {
	for _, c := range []struct {
		highest, setting uint64
		accepted         bool
	}{{0, 1, false}, {0, 2, true}, {7, 1, false}, {7, 7, false}, {7, 8, true}} {
		terms, err := (&store.Recovered{HighestToken: c.highest}).StandaloneTerms(c.setting, maxGrace)
		if (err == nil) != c.accepted || (err == nil && (terms.FirstToken != c.setting || terms.Grace != maxGrace)) {
			t.Errorf("FIRST_TOKEN=%d after token %d: %+v, %v", c.setting, c.highest, terms, err)
		}
	}
}

func TestRepetitionWithSaferValuesFails(t *testing.T) {
	earlier := peers.Formed{FirstToken: 7, Grace: 30 * time.Second}
	for flags, want := range map[string]error{
		"--first-token 7 --grace 30": nil,
		"--first-token 7 --grace 31": errOtherTerms,
		"--first-token 8":            errOtherTerms,
		"--first-token auto":         errOtherTerms,
	} {
		cmd, err := parse(strings.Fields("old --to peer " + flags))
		must(t, err)
		s := sender{destination: *cmd.to}
		if err := s.report(earlier, io.Discard); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", flags, err, want)
		}
	}
}
