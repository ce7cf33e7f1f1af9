package deploy

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// inside is set in the process that tries the package on a copy of this machine; its value is the folder of the packages.
// There, the copy is mounted on the empty folder copyAt. The mounts end with that process, and nothing ever removes files below
// them: what is mounted there must not be of the machine itself, but for its files under an overlay.
const (
	inside = "TICKETING_TEST_PACKAGES"
	copyAt = "copy"
)

// TestPackage builds two versions, and one of them twice to the same bytes. On a copy of this machine that is thrown away it
// installs the older, starts the daemon as its unit would, takes a lock, upgrades, removes it and installs it again, and in the
// end removes everything.
func TestPackage(t *testing.T) {
	if dir := os.Getenv(inside); dir != "" {
		tryPackage(t, dir)
		return
	}
	slow.Test(t) // builds three releases
	if os.Getuid() != 0 {
		t.Skip("needs root")
	}
	for _, tool := range []string{"dpkg-deb", "git", "unshare", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	t.Setenv("DPKG_DEB_COMPRESSOR_LEVEL", "0") // the default level takes half a minute for each package
	dir := t.TempDir()
	elsewhere := filepath.Join(dir, "elsewhere")
	run(t, "sh", "-c", `umask 077 && git clone -q .. "$0"`, elsewhere)
	release(t, sourceOfRelease(t), "1.0.0", dir)
	buildByInstallPage(t, dir) // the version of the source
	tryArchive(t, filepath.Join(dir, "ticketing_1.0.0_linux_"+runtime.GOARCH))
	run(t, "dpkg-deb", "--extract", filepath.Join(dir, deb("1.0.0")), filepath.Join(dir, "extracted"))
	if err := markdown.CheckLinks(filepath.Join(dir, "extracted/usr/share/doc/ticketing"), ".."); err != nil {
		t.Errorf("in the Debian package: %v", err)
	}
	checkInstalledSize(t, filepath.Join(dir, deb("1.0.0")))
	checkProxyFiles(t, filepath.Join(dir, "extracted/usr/share/ticketing"))
	checkNotices(t, filepath.Join(dir, "extracted/usr/share/doc/ticketing/copyright"),
		filepath.Join(dir, "extracted/usr/bin/ticketingd"), filepath.Join(dir, "extracted/usr/bin/ticketing"))
	if clean(t) {
		t.Setenv("CDPATH", ".") // makes cd print the builder's directory
		release(t, elsewhere, "1.0.0", filepath.Join(dir, "again"))
		for _, name := range []string{deb("1.0.0"), "ticketing_1.0.0_linux_" + runtime.GOARCH + ".tar.gz"} {
			if !bytes.Equal(read(t, filepath.Join(dir, name)), read(t, filepath.Join(dir, "again", name))) {
				t.Errorf("%s is another one when it is built again in another folder", name)
			}
		}
	}
	if err := os.Mkdir(filepath.Join(dir, copyAt), 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", os.Args[0], "-test.run=^TestPackage$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"="+dir)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Errorf("on the copy: %v", err)
	}
}

// tryArchive unpacks an archive. The first commands of its README run what is in it, and no file needs the source.
func tryArchive(t *testing.T, folder string) {
	run(t, "tar", "-C", filepath.Dir(folder), "-xzf", folder+".tar.gz")
	if err := markdown.CheckLinks(folder, ".."); err != nil {
		t.Errorf("in the archive: %v", err)
	}
	checkProxyFiles(t, filepath.Join(folder, "deploy"))
	checkNotices(t, filepath.Join(folder, "THIRD_PARTY_NOTICES"), filepath.Join(folder, "ticketingd"), filepath.Join(folder, "ticketing"))
	begin, _, found := strings.Cut(string(read(t, filepath.Join(folder, "README.md"))), "\n## ")
	commands := regexp.MustCompile(`(?m)^    (\S+)`).FindAllStringSubmatch(begin, -1)
	if !found || len(commands) != 2 {
		t.Errorf("README.md of the archive begins with the commands %q, want two", commands)
	}
	for _, c := range commands {
		if _, err := os.Stat(filepath.Join(folder, c[1])); err != nil || !strings.HasPrefix(c[1], "./") {
			t.Errorf("README.md of the archive begins with %s, which is not there", c[1])
		}
	}
	for _, program := range []string{"ticketingd", "ticketing-gate"} {
		if bytes.Contains(read(t, filepath.Join(folder, "deploy", program+".service")), []byte("/usr/bin/ticketing")) {
			t.Errorf("%s.service of the archive does not find its program in /usr/local/bin", program)
		}
	}
	for _, name := range []string{"Dockerfile", "compose.yaml"} {
		if _, err := os.Stat(filepath.Join(folder, "deploy", name)); err == nil {
			t.Errorf("the archive has deploy/%s, which needs the source", name)
		}
	}
}

// checkProxyFiles requires that dir has every file for a proxy, and the WooCommerce plugin.
func checkProxyFiles(t *testing.T, dir string) {
	t.Helper()
	const phpVerifier = "ticketing-signature.php" // its source belongs to the Composer package
	run(t, "diff", "--recursive", "--exclude=e2e", "--exclude=README.md", "--exclude="+phpVerifier, "gate", filepath.Join(dir, "gate"))
	run(t, "diff", "../php/signature.php", filepath.Join(dir, "gate/verify", phpVerifier))
	run(t, "diff", "woocommerce/ticketing-gate.php", filepath.Join(dir, "woocommerce"))
	run(t, "diff", "haproxy.cfg", dir)
}

// checkInstalledSize requires that a package's size follows from its files alone, and so not from the builder's file system.
func checkInstalledSize(t *testing.T, path string) {
	t.Helper()
	const bytesPerKiB = 1024
	want := 0
	files := regexp.MustCompile(`(?m)^-\S+ \S+ +(\d+) .* \./usr/`)
	for _, file := range files.FindAllStringSubmatch(run(t, "dpkg-deb", "--contents", path), -1) {
		size, err := strconv.Atoi(file[1])
		if err != nil {
			t.Fatal(err)
		}
		want += (size + bytesPerKiB - 1) / bytesPerKiB
	}
	if got := strings.TrimSpace(run(t, "dpkg-deb", "--field", path, "Installed-Size")); got != strconv.Itoa(want) {
		t.Errorf("Installed-Size is %s, and the files take %d KiB", got, want)
	}
}

func deb(version string) string { return "ticketing_" + version + "_" + runtime.GOARCH + ".deb" }

// clean says whether the working folder is as its commit: only then a clone holds the same.
func clean(t *testing.T) bool { return run(t, "git", "-C", "..", "status", "--porcelain") == "" }

// sourceOfRelease returns this checkout, or a clone of it if it is a clean worktree, in which Go would record no commit.
func sourceOfRelease(t *testing.T) string {
	t.Helper()
	git, err := os.Stat("../.git")
	if err != nil || git.IsDir() || !clean(t) {
		return ".."
	}
	clone := t.TempDir()
	run(t, "git", "clone", "-q", "..", clone)
	return clone
}

func release(t *testing.T, folder, version, out string) {
	t.Helper()
	cmd := exec.Command("sh", "-c", `umask 077 && exec "$@"`, "sh", filepath.Join(folder, "scripts/release"), version, out)
	cmd.Env = append(os.Environ(), "TARGETS=linux/"+runtime.GOARCH)
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("scripts/release %s: %v\n%s", version, err, said)
	}
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// tryPackage runs in namespaces of its own: what it mounts, and the ports that it takes, are gone with the process.
func tryPackage(t *testing.T, packages string) {
	root := filepath.Join(packages, copyAt)
	run(t, "ip", "link", "set", "lo", "up")
	run(t, "mount", "-t", "tmpfs", "none", root)
	for _, folder := range []string{"above", "work", "copy"} {
		if err := os.Mkdir(filepath.Join(root, folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	machine := filepath.Join(root, "copy")
	run(t, "mount", "-t", "overlay", "overlay", "-o",
		fmt.Sprintf("lowerdir=/,upperdir=%s/above,workdir=%[1]s/work", root), machine)
	run(t, "mount", "-t", "proc", "-o", "ro", "proc", filepath.Join(machine, "proc"))
	for _, folder := range []string{"dev", "run"} {
		run(t, "mount", "-t", "tmpfs", "none", filepath.Join(machine, folder))
	}
	for name, minor := range map[string]string{"null": "3", "zero": "5", "urandom": "9"} {
		run(t, "mknod", "-m", "666", filepath.Join(machine, "dev", name), "c", "1", minor)
	}
	in := func(args ...string) string {
		t.Helper()
		return run(t, "chroot", append([]string{machine}, args...)...)
	}
	in("rm", "-f", "/var/lib/man-db/auto-update") // otherwise each dpkg indexes all manual pages of the machine
	current, _ := settings.Version()
	for _, version := range []string{"1.0.0", current} {
		if err := os.WriteFile(filepath.Join(machine, deb(version)), read(t, filepath.Join(packages, deb(version))), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	in("dpkg", "--install", "/"+deb("1.0.0"))
	in("systemd-analyze", "verify", "ticketingd.service")
	stop := startAsUnit(t, machine)
	token := strings.TrimSpace(string(read(t, filepath.Join(machine, "etc/ticketing/client-tokens"))))
	first := lock(t, token)
	stop()
	tryGateUnit(t, machine)

	in("sh", "-c", "echo 'grace = 0' >>/etc/ticketing/ticketing.conf") // what an operator has written stays
	in("dpkg", "--install", "/"+deb(current))
	for _, program := range []string{"ticketingd", "ticketing"} {
		if got := in(program, "--version"); !strings.HasPrefix(got, program+" "+current+" ") {
			t.Errorf("after the upgrade %s --version says %q", program, got)
		}
	}
	stop = startAsUnit(t, machine)
	if second := lock(t, token); second <= first {
		t.Errorf("token %d after the upgrade, %d before: it must rise", second, first)
	}
	stop()

	in("dpkg", "--remove", "ticketing")
	if _, err := os.Stat(filepath.Join(machine, "etc/ticketing/client-tokens")); err != nil {
		t.Errorf("removed, not purged: %v", err)
	}
	in("dpkg", "--install", "/"+deb(current))
	if _, err := os.Lstat(filepath.Join(machine, "etc/systemd/system/multi-user.target.wants/ticketingd.service")); err != nil {
		t.Errorf("removed and installed again, the daemon does not start at a boot: %v", err)
	}
	in("dpkg", "--purge", "ticketing")
	for _, path := range []string{"etc/ticketing", "var/lib/ticketing", "usr/bin/ticketingd", "lib/systemd/system/ticketingd.service",
		"etc/systemd/system/multi-user.target.wants/ticketingd.service", "lib/systemd/system/ticketing-gate.service", "var/lib/ticketing-gate"} {
		if _, err := os.Lstat(filepath.Join(machine, path)); err == nil {
			t.Errorf("/%s is left after the purge", path)
		}
	}
	followInstallPage(t, machine, packages, current)
}

// startAsUnit does what systemd would for the settings of the unit that matter here, and returns what ends the daemon.
func startAsUnit(t *testing.T, machine string) (stop func()) {
	t.Helper()
	unit := make(map[string]string)
	for _, line := range strings.Split(string(read(t, filepath.Join(machine, "lib/systemd/system/ticketingd.service"))), "\n") {
		if name, value, ok := strings.Cut(line, "="); ok && !strings.HasPrefix(line, "#") {
			unit[name] = value
		}
	}
	user := unit["User"]
	const credentials = "/run/credentials/ticketingd.service"
	name, from, _ := strings.Cut(unit["LoadCredential"], ":")
	run(t, "chroot", machine, "install", "-d", "-m", "0700", "-o", user, "-g", user, "/var/lib/"+unit["StateDirectory"],
		"/var/log/"+unit["LogsDirectory"], credentials)
	run(t, "chroot", machine, "install", "-m", "0400", "-o", user, "-g", user, from, credentials+"/"+name)
	args := append([]string{"--userspec=" + user + ":" + user, machine, "env", "-i", "CREDENTIALS_DIRECTORY=" + credentials}, strings.Fields(unit["ExecStart"])...)
	cmd := exec.Command("chroot", args...)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("the daemon ended with %v:\n%s", err, said.String())
		}
	}
}

// lock takes a key and gives it back; it returns the fencing token.
func lock(t *testing.T, clientToken string) uint64 {
	t.Helper()
	var c *frames.Conn
	var err error
	for deadline := time.Now().Add(20 * time.Second); ; {
		if c, err = frames.Open("127.0.0.1:5225", "", []byte(clientToken), time.Second); err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("no daemon within 20 s: %v", err)
		}
		runtime.Gosched()
	}
	defer c.Close()
	key := []byte("seat-1")
	token, err := c.AcquireKey(key, 10, 5*time.Second)
	if err == nil {
		err = c.ReleaseKey(key, token, 5*time.Second)
	}
	if err != nil {
		t.Fatalf("a lock: %v", err)
	}
	return token
}
