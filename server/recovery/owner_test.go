package recovery

import (
	"errors"
	"io"
	"os"
	"testing"
)

func TestBackupGivesNobodyTheMarkOfAnotherUser(t *testing.T) {
	newMember(t)
	marks, err := readMarks("data")
	must(t, err)
	marks["data/acked"] = mark{content: "a secret", owner: os.Geteuid() + 1}
	err = copyTree(t.Context(), "data", "backups", marks, io.Discard)
	if !errors.Is(err, errReplaced) {
		t.Errorf("got %v, want %v", err, errReplaced)
	}
}

func TestRecoveryGivesAwayNoLinkedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("target", 0o700), os.WriteFile("target/own", nil, 0o600))
	must(t, os.WriteFile("first", nil, 0o600), os.Link("first", "target/hard"))
	must(t, os.WriteFile("second", nil, 0o600), os.Symlink("../second", "target/symbolic"))
	root, err := os.OpenRoot("target")
	must(t, err)
	defer func() { must(t, root.Close()) }()
	for name, want := range map[string]bool{"own": true, "hard": false, "symbolic": false} {
		err := giveFile(root, name, os.Geteuid(), os.Getegid())
		if given := err == nil; given != want {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
