//go:build systemd

package deploy

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// booted names the Debian suite in the container, where the test's directory is at testDir.
	booted  = "TICKETING_TEST_BOOTED"
	testDir = "/test"

	bootTimeout = 25 * time.Minute

	// The packages of the latest release and of this source get these versions, because both sources can name the same.
	oldVersion = "98.0.0"
	newVersion = "99.0.0"
)

// testUnit takes the suite, and the pattern of the subtests to run.
const testUnit = `[Unit]
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
Environment=` + booted + `=%s
WorkingDirectory=` + testDir + `
ExecStart=` + testDir + `/test -test.run=^TestUnitsUnderSystemd$$/%s -test.v
StandardOutput=file:` + testDir + `/report
`

// TestUnitsUnderSystemd boots Debian 12 and 13 in containers with networks of their own, installs
// the package, and operates both units. A flag such as -run Systemd/bookworm/guides selects one part.
func TestUnitsUnderSystemd(t *testing.T) {
	if suite := os.Getenv(booted); suite != "" {
		t.Run(suite, operateUnits)
		return
	}
	t.Setenv("DPKG_DEB_COMPRESSOR_LEVEL", "0")
	packages, old := t.TempDir(), t.TempDir()
	release(t, "..", newVersion, packages)
	run(t, "git", "clone", "--quiet", "--no-checkout", "..", old)
	latestRelease := onlyMatch(t, "../scripts/compat", `^releases=\(.* (\w+)\)`)
	run(t, "git", "-C", old, "checkout", "--quiet", latestRelease)
	release(t, old, oldVersion, packages)
	for _, suite := range []string{"bookworm", "trixie"} { // one at a time, because they share this process's cgroup
		t.Run(suite, func(t *testing.T) { boot(t, suite, packages) })
	}
}

// webServerScript installs nginx and PHP-FPM without starting them, and leaves port 80 free after a boot.
const webServerScript = `
	printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
	chmod +x /usr/sbin/policy-rc.d
	apt-get update
	DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends nginx php-fpm
	systemctl disable nginx`

// debianRoot returns a small Debian system, which is kept with the tools of scripts/tools.sh.
func debianRoot(t *testing.T, suite string) string {
	tools := cmp.Or(os.Getenv("TICKETING_TOOLS"), filepath.Join(os.TempDir(), "ticketing-tools"))
	root := filepath.Join(tools, "roots", suite+"-php")
	if _, err := os.Stat(root); err == nil {
		return root
	}
	partial := root + ".partial"
	run(t, "rm", "-rf", "--one-file-system", partial)
	run(t, "mkdir", "-p", partial)
	run(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,dbus,curl,openssl,sudo,ca-certificates,iproute2", suite, partial)
	run(t, "chroot", partial, "sh", "-ec", webServerScript)
	run(t, "mv", partial, root)
	return root
}

// bootScript changes root only under an overlay, and its mounts end with its namespace. The state
// of dynamic users is outside the overlay, on which systemd could not map its owner as it does on a host.
const bootScript = `
	mount -t tmpfs none "$1"
	mount -t tmpfs none /run
	cd "$1"
	mkdir above work root
	mount -t overlay overlay -o "lowerdir=$2,upperdir=above,workdir=work" root
	mkdir -m 700 "$3/private"
	cp "$3/test.service" root/etc/systemd/system
	systemd-id128 new >root/etc/machine-id
	exec systemd-nspawn --quiet --boot --register=no --keep-unit --private-network --link-journal=no --console=read-only \
		--directory=root --bind="$3:$4" --bind="$3/private:/var/lib/private" -- systemd.unit=test.service systemd.show_status=false`

func boot(t *testing.T, suite, packages string) {
	root := debianRoot(t, suite)
	dir := t.TempDir()
	run(t, "cp", filepath.Join(packages, deb(oldVersion)), filepath.Join(packages, deb(newVersion)), dir)
	run(t, "cp", os.Args[0], filepath.Join(dir, "test"))
	run(t, "cp", "-r", "gate.conf", "ticketing.conf", "testdata/site", dir)
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	write(t, filepath.Join(dir, "test.service"), fmt.Sprintf(testUnit, suite, subtests))

	ctx, cancel := context.WithTimeout(t.Context(), bootTimeout)
	defer cancel()
	container := exec.CommandContext(ctx, "unshare", "--mount", "sh", "-ec", bootScript, "sh", t.TempDir(), root, dir, testDir)
	container.Cancel = func() error { return container.Process.Signal(syscall.SIGTERM) }
	console, err := container.CombinedOutput()
	report, _ := os.ReadFile(filepath.Join(dir, "report")) // missing if the boot failed
	t.Logf("in the container:\n%s", report)
	if err != nil || !strings.HasSuffix(string(report), "\nPASS\n") {
		t.Errorf("systemd-nspawn: %v\n%s", err, console)
	}
}
