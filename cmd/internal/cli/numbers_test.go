package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestClusterCommandsAcceptTypedValues(t *testing.T) {
	env := map[string]string{"CLUSTER": `"a, tcp://b:7000" # two`, "PEER_PORT_OFFSET": "2k"}
	w := &World{Environ: func(name string) (string, bool) { v, ok := env[name]; return v, ok }}
	if got, err := w.peers(); !slices.Equal(got, []string{"a:7225", "b:9000"}) {
		t.Errorf("peers %q, %v", got, err)
	}
	for _, c := range []struct{ flag, text, want string }{ // an empty want: rejected
		{"grace", "30", "30"}, {"grace", "2m", "120"}, {"grace", "1500ms", ""},
		{"first-token", "4,501,000", "4501000"}, {"first-token", "0x10", "16"}, {"first-token", "4.501", ""},
	} {
		value := w.initCommand().Flags().Lookup(c.flag).Value
		err := value.Set(c.text)
		if (err != nil) != (c.want == "") || (err == nil && value.String() != c.want) {
			t.Errorf("%+v: got %s, %v", c, value, err)
		}
	}
}

func TestAMistypedCommandIsNamedBeforeItsFlags(t *testing.T) {
	for line, want := range map[string]string{
		"semaphore create door --capacity 1": `unknown command "create": did you mean set?`,
		"semaphore frobnicate --json":        "see ticketing semaphore --help",
		"lokc seat --wait 1":                 `unknown command "lokc": did you mean lock?`,
		"lock seat --wiat 1":                 "unknown flag --wiat",
	} {
		var errs strings.Builder
		w := &World{Environ: func(string) (string, bool) { return "", false }, Out: &errs, Errs: &errs}
		if code := Run(t.Context(), w, strings.Fields(line)); code != exitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: exit code %d and %q, want %q", line, code, errs.String(), want)
		}
	}
}
