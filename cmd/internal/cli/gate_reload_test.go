package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestGateNamesTheSourceOfARejectedToken(t *testing.T) {
	t.Parallel()
	const wrong = "a-token-that-is-wrong"
	p := startPod(t)
	_, shop := standInShop(t)
	check := fmt.Sprintf("gate --check-config --listen 127.0.0.1:0 --shop %s --ticketing %s", shop, daemon.Loopback(p.ports.HTTP()))
	c := console{"TICKETING_TLS": p.path("ca"), "TICKETING_CLIENT_TOKEN": wrong, "TICKETING_GATE_SECRET": gateSecret}
	c.exits(t, exitBad, "check TICKETING_CLIENT_TOKEN", check)

	c["TICKETING_CLIENT_TOKEN"] = podClientToken
	file := p.write("wrong-token", wrong)
	c.exits(t, exitBad, "check --client-token-file", check+" --client-token-file "+file)
	c.exits(t, exitBad, "--admin-token-file", check+" --rate 5/s --admin "+daemon.Loopback(p.ports.Admin)+" --admin-token-file "+file)
}

func TestGateFollowsARotationOfItsToken(t *testing.T) {
	t.Parallel()
	const next = "the-next-client-token"
	p := startPod(t)
	p.console().exits(t, exitGood, "door", "semaphore set door --capacity 0")
	_, shop := standInShop(t)
	g := startGate(t, fmt.Sprintf("--shop %s --ticketing %s --client-token-file %s",
		shop, daemon.Loopback(p.ports.HTTP()), p.write("gate-token", podClientToken)),
		"TICKETING_TLS="+p.path("ca"), "TICKETING_GATE_SECRET="+gateSecret)
	buyer := g.join()

	p.write("client-tokens", next)
	eventually(t, "the node rejects the old token", realtime.Hang, func() bool {
		return p.get(p.ports.HTTP(), "/v1/semaphores/door", podClientToken) == http.StatusUnauthorized
	})
	eventually(t, "the gate names the cause", 2*time.Minute, func() bool {
		g.browser("").Visit("/")
		return strings.Contains(g.Log(), "check --client-token-file")
	})
	p.write("gate-token", next)
	g.awaitLog("file reloaded")
	p.console().exits(t, exitGood, "door", "semaphore set door --capacity 1")
	awaitPlace(t, buyer, "admitted")
	if strings.Contains(g.Log(), next) {
		t.Error("the log has the token")
	}
}

func TestOwnServerFollowsARotationOfTheAdminToken(t *testing.T) {
	t.Parallel()
	const next = "the-next-admin-token"
	files := pod{t: t, dir: t.TempDir()}
	g := startGate(t, fmt.Sprintf("--forward-auth --rate 5/s --ticketingd %s --data-dir %s --admin-token-file %s",
		productPath(t), files.path("data"), files.write("token", gateAdminToken)))
	pauses := func(token string, target ...string) bool {
		code, _, _ := console{"TICKETING_ADMIN_TOKEN": token}.run(append([]string{"semaphore", "pause", "door"}, target...)...)
		return code == exitGood
	}
	files.write("token", next)
	g.awaitLog("file reloaded")
	eventually(t, "the old token fails", realtime.Hang, func() bool { return !pauses(gateAdminToken, "--admin", g.printed("dashboard")) })
	eventually(t, "the new token works", realtime.Hang, func() bool { return pauses(next, "--admin", g.printed("dashboard")) })
	eventually(t, "the directory has it", realtime.Hang, func() bool { return pauses("", "--data-dir", files.path("data")) })
}
