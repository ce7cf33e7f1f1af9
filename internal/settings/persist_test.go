package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const trialCluster = "127.0.0.1:5225,127.0.0.1:5226,127.0.0.1:5227"

func TestPersistNamesTheMissingSetting(t *testing.T) {
	for env, want := range map[string]string{
		"DATA_DIR=off PERSIST=all":                            "DATA_DIR",
		"DATA_DIR=/x PERSIST=tokens HTTP_BIND=127.0.0.1:5290": "PERSIST=all",
		"DATA_DIR=/x PERSIST=yes":                             "tokens or all",
	} {
		if _, _, err := Load(nil, strings.Fields(env)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want an error that names %s", env, err, want)
		}
	}
}

func TestDefaultsOfDataDirAndPersist(t *testing.T) {
	home := t.TempDir()
	state := home + "/.local/state/ticketing/"
	if err := os.MkdirAll(state+"node-7000/raft", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		env, dir string
		all      bool
	}{
		{"", state + "node-5225", false},
		{"BIND=:5225 ALLOW_OPEN=true", state + "node-5225", false},
		{"HTTP_BIND=127.0.0.1:5290", state + "node-5225", true},
		{"BIND=off HTTP_BIND=127.0.0.1:5290", state + "node-5290", true},
		{"BIND=127.0.0.1:7000", state + "node-7000", true},
		{"BIND=127.0.0.1:5226 CLUSTER=" + trialCluster, state + "member-127.0.0.1-5226", false},
		{"socket_bind=127.0.0.1 server_port=5300", state + "node-5300", false},
		{"DATA_DIR=/x", "/x", false},
		{"DATA_DIR=/x HTTP_BIND=127.0.0.1:5290", "/x", true},
		{"DATA_DIR=off HTTP_BIND=127.0.0.1:5290", "", false},
		{"DATA_DIR=", "", false},
		{"BIND=127.0.0.1:0", "", false},
		{"socket_bind=127.0.0.1 server_port=5225 cluster_self=127.0.0.1:5225 cluster_peers=" + trialCluster, "", false},
	} {
		s, _, err := Load(nil, append(strings.Fields(c.env), "HOME="+home))
		if err != nil || s.DataDir != c.dir || s.PersistAll != c.all {
			t.Errorf("%s: %q, PERSIST=all %v, %v; want %q, %v", c.env, s.DataDir, s.PersistAll, err, c.dir, c.all)
		}
	}
}

func TestOnlyADropInStartsWithoutAUsableHome(t *testing.T) {
	home := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(home, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err := Load(nil, []string{"HOME=" + home})
	if err == nil || !strings.Contains(err.Error(), "name a directory, or write off") {
		t.Errorf("a default node: %v", err)
	}
	s, warnings, err := Load(nil, []string{"HOME=" + home, "socket_bind=127.0.0.1", "server_port=5225"})
	if err != nil || s.DataDir != "" || !strings.Contains(strings.Join(warnings, "\n"), "all state is in memory") {
		t.Errorf("a drop-in: %q, %q, %v", s.DataDir, warnings, err)
	}
}

func TestNotEvenADropInIgnoresAnotherUsersState(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	home := t.TempDir()
	dir := home + "/.local/state/ticketing/node-5225"
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chown(dir, 4711, 4711)); err != nil {
		t.Fatal(err)
	}
	_, _, err := Load(nil, []string{"HOME=" + home, "socket_bind=127.0.0.1", "server_port=5225"})
	if err == nil || !strings.Contains(err.Error(), "belongs to another user") {
		t.Errorf("the start says %v", err)
	}
}
