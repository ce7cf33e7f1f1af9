package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeMembers is a kubectl whose members have the volumes that the array $volumes describes.
// It fails for a command that contains $fails, and records each deletion.
const fakeMembers = `kubectl() {
  case $* in
  *"${fails:-nothing}"*) return 1 ;;
  "get statefulset"*) echo "${#volumes[@]}" ;;
  "get pod"*) echo "$ready" ;;
  delete*) echo "$*" >>changes ;;
  *"backup -")
    case ${volumes[${2##*-}]} in
    intact) echo state | gzip ;;
    cut) echo state | gzip | head -c 12 ;;
    silent) ;;
    empty) echo "it holds no state to recover: its node never joined a cluster" >&2 && false ;;
    damaged) echo "it holds no state to recover: it has no identity.json" >&2 && false ;;
    pending) echo "the pod has no host" >&2 && false ;;
    esac ;;
  esac
}
backup=/dev/null volumes=(empty intact empty)
`

// deploy/e2e runs these blocks on Kubernetes, which does not have most of these faults on demand.
func TestKubernetesRecoveryDeletesOnlyCopiedOrEmptyVolumes(t *testing.T) {
	first, again := namedBlock(t, "KUBERNETES.md", "recover-empty"), namedBlock(t, "KUBERNETES.md", "recover-again")
	discard := strings.Join(strings.Fields(namedBlock(t, "KUBERNETES.md", "recover-discard")), " ")
	for _, c := range []struct {
		code, setting, refusal string
		copies                 int
	}{
		{first, "", "", 1},
		{first, "volumes=(empty empty empty)", "", 0},
		{first, "volumes=(empty empty empty intact intact)", "", 2},
		{first, "volumes=(empty empty intact intact intact)", "add --start-over", 0},
		{first, "volumes=(intact intact pending)", "2 of 3", 0},
		{first, "ready='False True False'", "add --start-over", 0},
		{again, "ready=True volumes=(intact intact intact)", "", 3},
		{first, "volumes=(empty pending pending)", discard, 0},
		{again, "volumes=(intact intact pending)", discard, 0},
		{first, "volumes=(cut silent damaged)", "ticketing-0 ticketing-1 ticketing-2 could not be copied", 0},
		{first, "statefulset=sale volumes=(empty empty pending)", "sale-2 could not be copied", 0},
		{first, "volumes=(empty)", "Scale it back", 0},
		{first, "fails='get statefulset'", "cannot be read", 0},
		{first, "fails='get pod'", "cannot be listed", 0},
		{first, "fails=exec", "could not be copied", 0},
		{first, "mv() { false; }", "cannot be kept", 0},
		{again, "fails=--strict", "failed verification", 0},
		{first, "fails=--strict", "failed verification", 0},
		{strings.Replace(first, "empty_members", "empty_members --accept-loss", 1), "fails=--strict", "", 1},
		{first, "backup=missing", "failed verification", 0},
		{first, "backup=--force", "is neither", 0},
		{first, "LC_ALL=C; backup=", "backup: parameter", 0},
	} {
		dir := t.TempDir()
		script := `ln -s "$PWD/../deploy" "$0" && cd "$0" || exit` + "\n" + fakeMembers + c.setting + "\n" + c.code
		out, err := exec.CommandContext(t.Context(), "bash", "-c", script, dir).CombinedOutput()
		changes, _ := os.ReadFile(filepath.Join(dir, "changes"))
		succeeds := c.refusal == ""
		if (err == nil) != succeeds || (len(changes) > 0) != succeeds || !strings.Contains(string(out), c.refusal) {
			t.Errorf("%s: got %v and the changes %q, want the refusal %q: %s", c.setting, err, changes, c.refusal, out)
		}
		if left, _ := filepath.Glob(filepath.Join(dir, "*ticketing*")); len(left) != c.copies {
			t.Errorf("%s: got the files %q, want %d copies", c.setting, left, c.copies)
		}
	}
}
