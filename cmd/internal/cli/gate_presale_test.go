package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func presaleFlag(t *testing.T) string {
	t.Helper()
	list := filepath.Join(t.TempDir(), "codes.csv")
	if err := os.WriteFile(list, []byte("code\n7K3M-9QXA-B2CD-W4TZ\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return " --codes " + list
}

func (g gateProcess) wantStranger(state string) {
	g.t.Helper()
	if got := g.browser("").Visit("/").Place().State; got != state {
		g.t.Errorf("a stranger's state is %q, want %q: %s", got, state, g.Log())
	}
}

func TestATrialWithCodesIsToldAndEndsAsPrinted(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	dir := " --data-dir " + path
	args := ownServerArgs(t) + " --rate 5/s" + dir
	cure := "run: ticketing semaphore set door" + dir + " --public"
	check := "gate --listen 127.0.0.1:0 --check-config " + args

	g := startGate(t, args+presaleFlag(t))
	console{}.exits(t, exitGood, cure, check)
	eventually(t, "the gate has stored its sale", realtime.Hang, func() bool {
		stored, _ := os.ReadDir(filepath.Join(path, gatedir.SalesDir))
		return len(stored) > 0
	})
	g.stop()
	console{}.exits(t, exitGood, cure, check)

	g = startGate(t, args)
	g.wantStranger("outage")
	console{}.exits(t, exitGood, cure, "semaphore reset door --open-at now --yes"+dir)
	g.runPrinted("set", "")
	g.enter()
}

func TestAStrayGateStopsNoGeneralSale(t *testing.T) {
	t.Parallel()
	_, shop := standInShop(t)
	at := freeNodePorts(t, 1)[0]
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	operator := console{"TICKETING_ADMIN_TOKEN": gateAdminToken, "ADMIN_BIND": daemon.Loopback(at.Admin)}
	start := func(flags string) gateProcess { // without admin access
		return startGate(t, fmt.Sprintf("--shop %s --ticketing %s%s", shop, daemon.Loopback(at.HTTP()), flags), "TICKETING_GATE_SECRET="+gateSecret)
	}
	eventually(t, "the door is public", realtime.Hang, func() bool {
		code, _, _ := operator.run(strings.Fields("semaphore set door --capacity 100 --public")...)
		return code == exitGood
	})

	general, stray := start(""), start(presaleFlag(t))
	stray.awaitLog("the door is public, so only this gate asks for codes")
	stray.awaitLog("remove them, or start a presale")
	operator.exits(t, exitGood, "a gate still asks for codes", "status")
	stray.wantStranger("code")
	general.enter()

	operator.exits(t, exitGood, "door", "semaphore reset door --open-at now --yes")
	general.awaitLog("this gate has no codes for it")
	general.wantStranger("outage")
	if strings.Contains(stray.Log(), "not a presale yet") {
		t.Errorf("the gate has failed to mark its door: %s", stray.Log())
	}
}
