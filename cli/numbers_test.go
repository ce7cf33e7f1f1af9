package cli

import (
	"slices"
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
		if err := value.Set(c.text); (err != nil) != (c.want == "") || err == nil && value.String() != c.want {
			t.Errorf("%+v: got %s, %v", c, value, err)
		}
	}
}
