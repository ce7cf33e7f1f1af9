package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	exampleSecret = "0123456789abcdef"
	exampleKey    = "d9bb30cce154d3640795e4714b75eef6e14dcf62219b76967d0b481daebc8b61"
	cannotSign    = "this gate cannot sign"
)

func writeSecret(t *testing.T, dir, content string) (path string) {
	path = filepath.Join(dir, gatedir.SecretFile)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestShopKeyFollowsFromTheFirstSecret(t *testing.T) {
	wantKey := func(c console, flags ...string) {
		t.Helper()
		code, out, errs := c.run(append([]string{"gate", "shop-key"}, flags...)...)
		if code != exitGood || out != exampleKey+"\n" {
			t.Errorf("%v: exit code %d, %q and %q", flags, code, out, errs)
		}
	}
	wantKey(console{"TICKETING_GATE_SECRET": exampleSecret})
	wantKey(console{"TICKETING_GATE_SECRET": exampleSecret + ", the-secret-before-a-rotation"})
	dir := t.TempDir()
	wantKey(console{}, "--secret-file", writeSecret(t, dir, exampleSecret+"\r\n"))
	wantKey(console{}, "--data-dir", dir)
}

func TestShopKeyPrintsNoKeyThatAGateWouldNotUse(t *testing.T) {
	outdated := gatedir.At(t.TempDir())
	writeSecret(t, outdated.Path, exampleSecret)
	if err := outdated.WriteState(gatedir.State{SecretFingerprint: gatedir.Fingerprint("a-secret-that-was-given")}); err != nil {
		t.Fatal(err)
	}
	for flags, says := range map[string]string{
		"":                            "--secret-file",
		"--data-dir " + t.TempDir():   "/etc/ticketing/gate-secret",
		"--data-dir " + outdated.Path: "/etc/ticketing/gate-secret",
		"--secret-file ./missing":     "./missing",
		"--secret-file " + writeSecret(t, t.TempDir(), "short"): "at least 16 bytes",
	} {
		console{}.exits(t, exitUsage, says, "gate shop-key "+flags)
	}
}

func TestGateWithoutARoomSignsOrSaysThatItCannot(t *testing.T) {
	generated := t.TempDir()
	writeSecret(t, generated, exampleSecret)
	for flags, signs := range map[string]bool{
		"--off --data-dir " + generated:                                         true,
		"--observe --secret-file " + writeSecret(t, t.TempDir(), exampleSecret): true,
		"--observe":                     false,
		"--off --secret-file ./missing": false,
		"--off --secret-file " + writeSecret(t, t.TempDir(), "short"): false,
	} {
		shop, shopURL := standInShop(t)
		flags += " --shop " + shopURL
		g := startGate(t, flags)
		gatetest.Equal(t, flags+": status", g.browser("").Send("GET", "/").Status, 200)
		signature := shop.Requests()[0].Header.Get("Ticketing-Signature")
		gatetest.Equal(t, flags+": signs", signature != "", signs)
		if !signs {
			g.awaitLog(cannotSign)
			gatetest.Equal(t, flags+": warnings", strings.Count(g.Log(), cannotSign), 1)
		}
		gatetest.Equal(t, flags+": the key is logged", strings.Contains(g.Log(), gate.ShopKey(exampleSecret)), false)

		_, _, errs := console{}.run(strings.Fields("gate --check-config --listen 127.0.0.1:0 " + flags)...)
		gatetest.Equal(t, flags+": --check-config warns", strings.Contains(errs, cannotSign), !signs)
	}
}

func TestGateWarnsOfAReplacedSecret(t *testing.T) {
	const replaced, next = "former key", "the-secret-after-a-rotation"
	_, shop := standInShop(t)
	dir := gatedir.At(t.TempDir())
	if err := dir.WriteState(gatedir.State{SecretFingerprint: gatedir.Fingerprint(exampleSecret)}); err != nil {
		t.Fatal(err)
	}
	flags := " --shop " + shop + " --ticketingd " + productPath(t) + " --data-dir " + dir.Path
	for _, mode := range []string{"--off", "--rate 5/s"} {
		for secrets, warns := range map[string]bool{exampleSecret: false, next + "," + exampleSecret: false, next: true} {
			code, _, errs := console{"TICKETING_GATE_SECRET": secrets}.run(strings.Fields("gate --check-config --listen 127.0.0.1:0 " + mode + flags)...)
			gatetest.Equal(t, errs, code, exitGood)
			gatetest.Equal(t, mode+" with "+secrets+" warns", strings.Contains(errs, replaced), warns)
		}
		g := startGate(t, mode+flags, "TICKETING_GATE_SECRET="+next)
		g.awaitLog(replaced)
		g.Kill()
	}
}
