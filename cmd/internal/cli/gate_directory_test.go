package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// startGateAtHome is startGate without a --data-dir of its own.
func startGateAtHome(t *testing.T, home, args string, env ...string) gateProcess {
	t.Helper()
	env = append(env, "HOME="+home, exitPromptly, asProgram+"=1")
	p, err := daemon.Start(daemon.Options{Bin: os.Args[0], Args: strings.Fields("gate " + args), Env: env})
	if err != nil {
		t.Fatal(err)
	}
	g := endWithTest(t, p)
	eventually(t, "the gate serves or fails", realtime.Hang, func() bool { return launch.Printed(p, "room") != "" || !p.Alive() })
	if !p.Alive() {
		t.Fatal(p.Log())
	}
	return g
}

// unusableHome is a file, in which not even root can create a directory.
func unusableHome(t *testing.T) string {
	home := filepath.Join(t.TempDir(), "home")
	if err := os.WriteFile(home, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return home
}

func TestGateWithoutFlagsKeepsItsQueueAndItsClosedDoor(t *testing.T) {
	t.Parallel()
	home, port := t.TempDir(), strconv.Itoa(freeNodePorts(t, 1)[0].Client)
	args := ownServerArgs(t) + " --capacity 1 --listen " + port
	first := startGateAtHome(t, home, args)
	dir := filepath.Join(home, ".local/state/ticketing/gate-"+port)
	if got := first.printed("data"); got != dir {
		t.Fatalf("the directory is %q, want %q", got, dir)
	}
	inside, waiting := first.enter(), first.join()
	before := awaitPlace(t, waiting, "waiting")
	console{}.exits(t, exitGood, "closed", "semaphore close door --data-dir "+dir)
	first.stop()

	// The secret is found without a room too, so a shop that has a key keeps accepting orders.
	off := startGateAtHome(t, home, args+" --off")
	off.stop()
	if strings.Contains(off.Log(), "cannot sign") {
		t.Error(off.Log())
	}

	second := startGateAtHome(t, home, args)
	awaitPlace(t, second.join(), "closed")
	wantPage(t, second.browser(inside.Cookie).Visit("/"), "Shop")
	second.operate("open", "semaphore resume door")
	if after := awaitPlace(t, second.browser(waiting.Cookie), "waiting"); after.ID != before.ID {
		t.Errorf("the place was %+v, and is %+v", before, after)
	}
	second.stop()

	secret, err := os.ReadFile(filepath.Join(dir, gatedir.SecretFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, hidden := range []string{second.adminToken(), strings.TrimSpace(string(secret)), "sign-in"} {
		if log := first.Log() + second.Log(); strings.Contains(log, hidden) {
			t.Errorf("%q is in the log: %s", hidden, log)
		}
	}
}

func TestSecondGateOnADirectoryIsToldTheCure(t *testing.T) {
	t.Parallel()
	args := ownServerArgs(t) + " --data-dir " + t.TempDir()
	first := startGate(t, args)
	console{}.exits(t, exitBad, "give each gate its own --data-dir", "gate --listen 127.0.0.1:0 "+args)
	first.enter()
}

func TestShopKeyNamesTheDefaultDirectory(t *testing.T) {
	t.Parallel()
	console{}.exits(t, exitUsage, "by default ~/.local/state/ticketing/gate-PORT", "gate shop-key")
}

func TestGateThatKeepsNothingSaysSoAndWritesNothing(t *testing.T) {
	t.Parallel()
	listen := " --listen " + daemon.Loopback(freeNodePorts(t, 1)[0].Client)
	for _, flags := range []string{listen + " --data-dir off", listen + " --data-dir=", " --listen 127.0.0.1:0"} {
		home := t.TempDir()
		g := startGateAtHome(t, home, ownServerArgs(t)+flags, "TMPDIR="+home)
		g.enter()
		g.awaitLog("a restart loses the queue")
		g.awaitLog("no file has the generated admin token")
		if written, _ := filepath.Glob(home + "/*"); len(written) > 0 || g.printed("data") != "" {
			t.Errorf("%s: the gate has written %q: %s", flags, written, g.Log())
		}
		g.stop()
	}
}

func TestOnlyAGateWithAQueueNeedsAHome(t *testing.T) {
	t.Parallel()
	at := freeNodePorts(t, 1)[0]
	c := console{"HOME": unusableHome(t), "TICKETING_GATE_SECRET": gateSecret, "TICKETING_ADMIN_TOKEN": gateAdminToken}
	args := "--forward-auth --listen " + daemon.Loopback(at.Client)
	for _, flags := range []string{"", " --check-config"} {
		c.exits(t, exitUsage, "name one with --data-dir", "gate "+args+flags)
	}
	c.exits(t, exitGood, configIsValid, "gate --off --check-config "+args)

	server := freeNodePorts(t, 1)[0]
	lockServer(t, server, "HTTP_BIND="+daemon.Loopback(server.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	args += " --rate 5/s --ticketing " + daemon.Loopback(server.HTTP()) + " --admin " + daemon.Loopback(server.Admin)
	startGateAtHome(t, c["HOME"], args, "TICKETING_GATE_SECRET="+gateSecret, "TICKETING_ADMIN_TOKEN="+gateAdminToken).stop()
}

func TestGateOnAClusterNeedsASharedSecret(t *testing.T) {
	t.Parallel()
	at := freeNodePorts(t, 1)[0]
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	args := "--forward-auth --listen 127.0.0.1:0 --rate 5/s --ticketing " + daemon.Loopback(at.HTTP()) + " --admin " + daemon.Loopback(at.Admin)
	c, admin := console{"TICKETING_ADMIN_TOKEN": gateAdminToken}, "TICKETING_ADMIN_TOKEN="+gateAdminToken
	refuses := func(dir, cure string) {
		t.Helper()
		for _, flags := range []string{" --check-config", ""} {
			c.exits(t, exitUsage, cure, "gate "+args+" --data-dir "+dir+flags)
		}
	}
	dir := filepath.Join(t.TempDir(), "gate")
	refuses("off", "in --secret-file or TICKETING_GATE_SECRET; make one with")
	refuses(dir, "in --secret-file or TICKETING_GATE_SECRET; make one with")
	if _, err := os.Stat(dir); err == nil {
		t.Error("a refused start has created the directory")
	}

	// Two gates that have each had a server of their own have different secrets.
	startGate(t, ownServerArgs(t)+" --data-dir "+dir).stop()
	stored := filepath.Join(dir, gatedir.SecretFile)
	refuses(dir, "give them this gate's, which is in "+stored)

	// Once that secret has signed the cluster's tickets, it stays in use, until the gate has had another.
	startGate(t, args+" --data-dir "+dir+" --secret-file "+stored, admin).stop()
	startGate(t, args+" --data-dir "+dir, admin).stop()
	startGate(t, args+" --data-dir "+dir, admin, "TICKETING_GATE_SECRET="+gateSecret).stop()
	refuses(dir, "--ticketing needs the secret")
}

func TestRoomsAreCalledLostOnlyIfTheyAre(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := ownServerArgs(t) + " --data-dir " + dir + " --rooms " + writeCalendar(t, "rock,/rock/,,,,")
	g := startGate(t, args)
	g.operate("open", "semaphore set rock --capacity 10 --rate 5/s")
	g.stop()

	identity, away := filepath.Join(dir, "server/single.json"), filepath.Join(t.TempDir(), "single.json")
	if err := os.Rename(identity, away); err != nil {
		t.Fatal(err)
	}
	console{}.exits(t, exitBad, "did not start", "gate --listen 127.0.0.1:0 "+args)
	if err := os.Rename(away, identity); err != nil {
		t.Fatal(err)
	}
	g = startGate(t, args)
	g.operate("open", "semaphore show rock")
	g.stop()
	if strings.Contains(g.Log(), "is gone") {
		t.Errorf("with its state back: %s", g.Log())
	}

	if err := os.RemoveAll(filepath.Join(dir, gatedir.ServerDir)); err != nil {
		t.Fatal(err)
	}
	startGate(t, args).awaitLog("is gone, so the queue and the controls are lost")
}

func TestRootsGateLeavesAnotherUsersHomeAlone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	home := t.TempDir()
	own := gateFlags{listen: "127.0.0.1:5280"}
	ofCluster := gateFlags{listen: own.listen, cluster: "http://127.0.0.1:5290"}
	if err := os.Chown(home, 4711, 4711); err != nil {
		t.Fatal(err)
	}
	if err := own.chooseDataDir(false, home); err == nil || !strings.Contains(err.Error(), "belongs to user 4711") {
		t.Errorf("a gate with its own server: %v", err)
	}
	if err := ofCluster.chooseDataDir(false, home); err != nil || ofCluster.dataDir != "" {
		t.Errorf("a gate on a cluster: %q, %v", ofCluster.dataDir, err)
	}
	dir := home + "/.local/state/ticketing/gate-5280"
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chown(dir, 4711, 4711)); err != nil {
		t.Fatal(err)
	}
	if err := ofCluster.chooseDataDir(false, home); err == nil {
		t.Error("a gate on a cluster runs without the user's directory")
	}
}
