package deploy

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// installPage returns the procedures of docs/INSTALL.md: one that builds, and two that install.
func installPage(t *testing.T) (install []markdown.Block, build markdown.Block) {
	page, err := markdown.Read("../docs/INSTALL.md")
	if err != nil {
		t.Fatal(err)
	}
	if len(page.Blocks) != 3 {
		t.Fatalf("the page has %d procedures", len(page.Blocks))
	}
	return page.Blocks[1:], page.Blocks[0]
}

// buildByInstallPage builds the packages for this machine. A private mount sends them to out, and leaves the clone's dist as it is.
func buildByInstallPage(t *testing.T, out string) {
	_, build := installPage(t)
	script := `cd ..; mkdir -p dist; mount --bind "$0" dist; export TARGETS=linux/` + runtime.GOARCH + "\n" + build.Code
	run(t, "unshare", "--mount", "sh", "-ec", script, out)
}

// followInstallPage installs Ticketing in each documented way on a machine that lacks it, with the downloads of one version.
func followInstallPage(t *testing.T, machine, packages, version string) {
	install, _ := installPage(t)
	downloads := []string{deb(version), "ticketing_" + version + "_linux_" + runtime.GOARCH + ".tar.gz"}
	for i, download := range downloads {
		dir, err := os.MkdirTemp(machine, "download")
		if err != nil {
			t.Fatal(err)
		}
		run(t, "cp", filepath.Join(packages, download), filepath.Join(packages, "SHA256SUMS"), dir)
		script := "PATH=/usr/local/bin:/usr/sbin:/usr/bin; sudo() { \"$@\"; }; cd /" + filepath.Base(dir) + "\n" + install[i].Code + "ticketingd --version"
		out := run(t, "chroot", machine, "sh", "-ec", script)
		if !strings.Contains(out, "ticketing "+version+" ") || !strings.Contains(out, "ticketingd "+version+" ") {
			t.Errorf("%s: %s", download, out)
		}
		run(t, "chroot", machine, "dpkg", "--purge", "ticketing")
	}
}

// By name, 1.10.0 sorts before 1.9.0, and dpkg keeps the last package that it is given.
func TestTheInstallPageTakesTheNewestVersion(t *testing.T) {
	install, _ := installPage(t)
	dir := t.TempDir()
	const prepare = `cd "$0"; touch "$@"; sha256sum() { :; }; ticketing() { :; }; sudo() { echo "$@"; }` + "\n"
	out := run(t, "bash", "-ec", prepare+install[0].Code, dir, deb("1.9.0"), deb("1.10.0"))
	if want := "dpkg --install " + deb("1.10.0"); strings.TrimSpace(out) != want {
		t.Errorf("got %q, want %q", out, want)
	}
}
