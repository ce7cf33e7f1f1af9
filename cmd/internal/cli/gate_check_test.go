package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const configIsValid = "configuration is valid"

func TestGateCheckFindsWhatStopsAStart(t *testing.T) {
	_, shop := standInShop(t)
	parent, backup := t.TempDir(), gatedir.At(t.TempDir())
	if err := os.WriteFile(filepath.Join(backup.Path, gatedir.UnfinishedFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	free, taken := daemon.Loopback(freeNodePorts(t, 1)[0].Client), httptest.NewServer(http.NotFoundHandler())
	defer taken.Close()
	notHTTP := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer notHTTP.Close()
	check := fmt.Sprintf("gate --check-config --shop %s --ticketingd %s --listen %s --data-dir %s/new ", shop, productPath(t), free, parent)

	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{"--rate 5/s --capacity 10 --open-at +1h --handover", exitGood, configIsValid},
		{"--rooms " + writeCalendar(t, "rock,/rock/,,,,"), exitGood, configIsValid},
		{"--off --rate fast --ticketingd missing", exitGood, configIsValid},
		{"--shop " + free + " --listen 127.0.0.1:0", exitGood, "check --shop"},
		{"--rat 5/s", exitUsage, "unknown flag"},
		{"--rate 5/x", exitUsage, "must be N/s or N/m"},
		{"--capacity 50001", exitUsage, "--capacity"},
		{"--semaphore " + strings.Repeat("x", 121), exitUsage, "--semaphore"},
		{"--visit 3h", exitUsage, "longest lease"},
		{"--open (", exitUsage, "--open"},
		{"--codes missing.csv", exitUsage, "--codes"},
		{"--secret-file ./missing", exitUsage, "./missing"},
		{"--rooms " + writeCalendar(t, "rock,/rock/,tomorrow,,,"), exitUsage, "line 2"},
		{"--ticketingd missing", exitUsage, "cannot find the server"},
		{"--data-dir " + backup.Path, exitUsage, "did not finish"},
		{"--admin nonsense:port", exitBad, "ADMIN_BIND"},
		{"--listen 127.0.0.1:80800", exitBad, "--listen"},
		{"--metrics " + free, exitBad, "the same port"},
		{"--listen " + taken.Listener.Addr().String(), exitBad, "another program"},
		{"--listen " + notHTTP.Listener.Addr().String(), exitGood, "warning: --listen: another program"},
		{"--metrics " + notHTTP.Listener.Addr().String(), exitGood, "warning: --metrics: another program"},
		{"--metrics " + taken.Listener.Addr().String(), exitGood, "warning: --metrics: another program"},
	} {
		console{}.exits(t, c.code, c.says, check+c.flags)
	}
	console{"TICKETING_GATE_SECRET": "short"}.exits(t, exitUsage, "at least 16 bytes", check)
	if left, err := os.ReadDir(parent); len(left) > 0 || err != nil {
		t.Errorf("the checks have left %v: %v", left, err)
	}
}

func expectNoWarning(t *testing.T, check string) {
	t.Helper()
	code, out, errs := console{}.run(strings.Fields(check)...)
	if code != exitGood || !strings.Contains(out, configIsValid) || strings.Contains(errs, "warning") {
		t.Errorf("ticketing %s: exit code %d, %q", check, code, out+errs)
	}
}

func TestRootsGateCheckWarnsOfUnreadableLists(t *testing.T) {
	dir, list := t.TempDir(), filepath.Join(t.TempDir(), "codes.csv")
	if err := os.Chown(dir, 4711, 4712); err != nil {
		t.Skipf("needs root: %v", err)
	}
	rooms := writeCalendar(t, "rock,/rock/,,,,"+list)
	if err := errors.Join(os.WriteFile(list, []byte("code\n7K3M-9QXA-B2CD-W4TZ\n"), 0o600), os.Chmod(rooms, 0o644)); err != nil {
		t.Fatal(err)
	}
	check := fmt.Sprintf("gate --check-config --forward-auth --listen 127.0.0.1:0 --ticketingd %s --data-dir %s ", productPath(t), dir)
	for _, flag := range []string{"--codes " + list, "--staff " + list, "--rooms " + rooms} {
		console{}.exits(t, exitGood, "cannot read "+list, check+flag)
	}

	if err := errors.Join(os.Chown(list, 0, 4712), os.Chmod(list, 0o640)); err != nil { // as the warning advises
		t.Fatal(err)
	}
	expectNoWarning(t, check+"--rooms "+rooms)
}

// ownFileTimes lists a gate's directory, without the files that its running server writes.
func ownFileTimes(t *testing.T, dir string) map[string]time.Time {
	times := map[string]time.Time{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if path == gatedir.ServerDir || path == gatedir.AuditDir {
			return fs.SkipDir
		}
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			times[path] = info.ModTime()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return times
}

func TestGateCheckBesideTheRunningGate(t *testing.T) {
	dir := t.TempDir()
	args := ownServerArgs(t) + " --data-dir " + dir
	g := startGate(t, args+" --rate 5/s")
	defer g.stop()
	address := func(name string) string {
		host, _, _ := strings.Cut(strings.TrimPrefix(g.printed(name), "http://"), "/")
		return host
	}
	check := fmt.Sprintf("gate --check-config %s --listen %s --metrics %s --admin %s", args, address("room"), address("metrics"), address("dashboard"))

	eventually(t, "the gate's record of its sale", realtime.Hang, func() bool {
		_, err := os.Stat(filepath.Join(dir, gatedir.SalesDir, "door.room"))
		return err == nil
	})
	before := ownFileTimes(t, dir)
	expectNoWarning(t, check+" --rate 7/s")
	console{}.exits(t, exitUsage, "the gate's own address", check+" --shop "+address("room"))
	_, other := standInShop(t)
	console{}.exits(t, exitBad, "--admin: another program", check+" --admin "+strings.TrimPrefix(other, "http://"))
	if after := ownFileTimes(t, dir); !maps.Equal(before, after) {
		t.Errorf("the directory was %v, and is %v", before, after)
	}
	console{}.exits(t, exitGood, "5/s", "semaphore show door --data-dir "+dir)
}

func TestGateCheckAsksTheCluster(t *testing.T) {
	_, shop := standInShop(t)
	at := freeNodePorts(t, 1)[0]
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	admin := " --admin " + daemon.Loopback(at.Admin)
	check := fmt.Sprintf("gate --check-config --listen 127.0.0.1:0 --shop %s --ticketing %s", shop, daemon.Loopback(at.HTTP())) + admin
	operator := console{"TICKETING_GATE_SECRET": gateSecret, "TICKETING_ADMIN_TOKEN": gateAdminToken}
	c := console{"TICKETING_GATE_SECRET": gateSecret}

	operator.exits(t, exitGood, configIsValid, check+" --rate 5/s")
	c.exits(t, exitBad, `no semaphore "door"`, check)
	c.exits(t, exitBad, "TICKETING_ADMIN_TOKEN", check+" --rate 5/s")
	c.exits(t, exitUsage, "longest lease", check+" --visit 31m")
	operator.exits(t, exitGood, "door", "semaphore set door --capacity 1"+admin)
	c.exits(t, exitGood, configIsValid, check)
}

func TestGateSaysThatTheServerRequiresTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	start := "gate --forward-auth --listen 127.0.0.1:0 --ticketing " + server.Listener.Addr().String()
	c := console{"TICKETING_GATE_SECRET": gateSecret}
	c.exits(t, exitBad, "set TICKETING_TLS", start)
	c.exits(t, exitBad, "set TICKETING_TLS", start+" --check-config")
}

func TestGateNotifiesSystemdOnceItServes(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path is short
	systemd, err := net.ListenPacket("unixgram", "notify")
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	env := console{"NOTIFY_SOCKET": "notify"}
	env.exits(t, exitUsage, "cannot find the server", "gate --forward-auth --listen 127.0.0.1:0 --ticketingd missing")
	env.exits(t, exitGood, configIsValid, "gate --forward-auth --listen 127.0.0.1:0 --off --check-config")
	expect := func(want string) {
		t.Helper()
		message := make([]byte, 100)
		_ = systemd.SetReadDeadline(time.Now().Add(realtime.Hang))
		n, _, err := systemd.ReadFrom(message)
		if got := string(message[:n]); got != want {
			t.Fatalf("got %q and %v, want %q", got, err, want)
		}
	}
	if _, err := systemd.WriteTo([]byte("nothing earlier"), systemd.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	expect("nothing earlier")

	g := startGate(t, "--forward-auth --off --handover", "NOTIFY_SOCKET=notify")
	expect("READY=1")
	g.stop()
}

func TestBackupNamesTheFilesOutsideTheDirectory(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	write := func(path, content string) string {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const list = "code\n7K3M-9QXA-B2CD-W4TZ\n"
	write(dir+"/members.csv", list)
	rooms := write(dir+"/rooms.csv", "room,paths,codes\nrock,/rock/,members.csv\n")
	staff, page := write(elsewhere+"/staff.csv", list), write(elsewhere+"/page.html", `{{define "logo"}}x{{end}}`)
	g := startGate(t, fmt.Sprintf("%s --data-dir %s --rooms %s --staff %s --template %s", ownServerArgs(t), dir, rooms, staff, page))
	defer g.stop()
	added := write(elsewhere+"/fans.csv", list)
	write(rooms, "room,paths,codes\nrock,/rock/,members.csv\njazz,/jazz/,"+added+"\n")

	said := (&lostGate{t: t}).ticketingd("backup", dir, t.TempDir()+"/backup")
	for path, want := range map[string]bool{staff: true, page: true, added: true, "rooms.csv": false, "members.csv": false} {
		if strings.Contains(said, path) != want {
			t.Errorf("%s must be named only if it is not copied: %s", path, said)
		}
	}
}
