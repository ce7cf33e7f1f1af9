package scripts_test

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// debian stands in for a machine that lacks every tool. Each downloaded package holds a program of its name, which prints its
// library path and arguments.
const debian = `
. scripts/tools.sh
id() { echo "$user"; }
sudo() { return 1; }
unshare() { return 1; }
env() { shift; "$@"; }
apt-get() {
  case " $* " in
  *" install "*) echo "apt-get $*" | sed 's/.*recommends/installed/' >&2 ;;
  *" satisfy "*) printf 'Inst libfake (1)\nInst %s (1)\n' "$4" ;;
  *" download "*) [ -z "${offline-}" ] && touch "$5.deb" "$6.deb" ;;
  esac
}
dpkg-deb() {
  mkdir -p "$3/usr/sbin" "$3/usr/lib/x86_64-linux-gnu"
  printf '#!/bin/sh\necho "${LD_LIBRARY_PATH%%%%:*} $*"\n' >"$3/usr/sbin/fake-${2%.deb}"
  chmod +x "$3/usr/sbin/fake-${2%.deb}"
}
user=0
`

func TestInstallMissing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("unpacking needs GNU mv")
	}
	for _, c := range []struct {
		name, script, want string
		fails              bool
	}{
		{"present", `install_missing sh:dash "test -n x:coreutils"`, "", false},
		{"each package once", `install_missing no-a:a "test -z x:b" no-c:a`, "installing: a b\ninstalled a b\n", false},
		{"a server is unpacked, even without root", `user=1000; install_missing fake-haproxy:haproxy && fake-haproxy -v`,
			"unpacking: haproxy\nCACHE/debian/haproxy/usr/lib/x86_64-linux-gnu -v\n", false},
		{"a server's dependencies stay off PATH", `install_missing fake-nginx:nginx >/dev/null; command -v fake-libfake`, "", true},
		{"a failed download leaves nothing", `offline=yes; install_missing fake-nginx:nginx || ls "$tools/debian"`,
			"unpacking: nginx\ncannot install nginx: the download failed\n", false},
		{"a wrong probe", `install_missing typo:nginx >/dev/null`, "cannot install typo: it is not in the package nginx\n", true},
		{"without root", `user=1000; install_missing no-a:a`, "cannot install a: that needs root, or sudo without a password\n", true},
		{"without apt", `unset -f apt-get; PATH=; install_missing no-a:a no-b:nginx`,
			"cannot install nginx: this system has no apt-get\ncannot install a: this system has no apt-get\n", true},
		{"the rest after a failure", `use_a() { false; }; use_b() { echo b; }; provide use_a use_b use_b`, "cannot provide a\nb\n", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			cache := t.TempDir()
			cmd := exec.Command("bash", "-uc", debian+c.script)
			cmd.Env = append(cmd.Environ(), "TICKETING_TOOLS="+cache)
			out, err := cmd.CombinedOutput()
			got := strings.ReplaceAll(string(out), cache, "CACHE")
			if got != c.want || (err != nil) != c.fails {
				t.Errorf("%v, output %q; want failure %v, output %q", err, got, c.fails, c.want)
			}
		})
	}
}
