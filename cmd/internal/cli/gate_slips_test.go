package cli

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestAnotherPortLeavesNoSaleBehind(t *testing.T) {
	t.Parallel()
	home, at := t.TempDir(), freeNodePorts(t, 2)
	trial, sale := strconv.Itoa(at[0].Client), strconv.Itoa(at[1].Client)
	dir := filepath.Join(home, ".local/state/ticketing/gate-"+sale)
	args := ownServerArgs(t) + " --listen "

	g := startGateAtHome(t, home, args+trial)
	g.enter()
	g.stop()

	g = startGateAtHome(t, home, args+sale) // the finished trial is no obstacle
	g.operate("not_open", "semaphore set door --open-at +24h")
	waiting := g.join()
	before := awaitPlace(t, waiting, "countdown")
	g.stop()

	for _, port := range []string{trial, strconv.Itoa(at[0].Admin)} {
		for _, flags := range []string{" --check-config", ""} {
			console{"HOME": home}.exits(t, exitUsage, "To go on with that sale, give --data-dir "+dir, "gate "+args+port+flags)
		}
	}
	console{"HOME": home}.exits(t, exitGood, configIsValid, "gate "+args+trial+" --check-config --semaphore other")

	g = startGateAtHome(t, home, args+trial+" --data-dir "+dir)
	if after := awaitPlace(t, g.browser(waiting.Cookie), "countdown"); after.ID != before.ID {
		t.Errorf("the place was %+v, and is %+v", before, after)
	}
}

func TestGatesCompareSecretsWithTokensOfTheirOwn(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const firstToken, secondToken = "the-token-of-the-first-gate", "the-token-of-the-second-gate"
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(firstToken+" first shop/door#\n"+secondToken+" second shop/\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	at := freeNodePorts(t, 1)[0]
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken, "CLIENT_TOKENS_FILE="+tokens)
	operator := console{"TICKETING_ADMIN_TOKEN": gateAdminToken}
	eventually(t, "the door exists", realtime.Hang, func() bool {
		code, _, _ := operator.run("semaphore", "set", "shop/door", "--capacity", "9", "--admin", daemon.Loopback(at.Admin))
		return code == exitGood
	})

	args := "--forward-auth --semaphore shop/door --ticketing " + daemon.Loopback(at.HTTP())
	startGate(t, args, "TICKETING_GATE_SECRET="+gateSecret, "TICKETING_CLIENT_TOKEN="+firstToken)
	second := console{"TICKETING_GATE_SECRET": "the-secret-of-another-host", "TICKETING_CLIENT_TOKEN": secondToken}
	second.exits(t, exitUsage, "runs with a different secret", "gate --listen 127.0.0.1:0 "+args)
}
