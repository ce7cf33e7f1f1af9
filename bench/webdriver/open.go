package webdriver

import (
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// Open starts Chromium's headless shell, which ends with the test, and loads url. It skips the test under -short, or if the shell is
// not installed.
//
// The browser reaches only loopback, also by names under .test and .localhost. It accepts any certificate, and blocks third-party
// cookies.
func Open(t *testing.T, url string) *Page {
	t.Helper()
	return openChromium(t, url, find(t, "chromium-headless-shell", "chrome-headless-shell"), "--test-third-party-cookie-phaseout")
}

// OpenChromium is Open for the whole browser, which needs about twice the CPU time. A test that goes back in the history must use it,
// because the shell has no back/forward cache.
func OpenChromium(t *testing.T, url string) *Page {
	t.Helper()
	return openChromium(t, url, find(t, "chromium", "google-chrome"), "--headless=new")
}

func openChromium(t *testing.T, url, binary string, args ...string) *Page {
	t.Helper()
	args = append(args,
		"--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking", "--disable-component-update",
		"--no-proxy-server",
		"--remote-debugging-pipe", // Chromium exits when the pipe closes, so it does not outlive a killed driver
		// These start processes that no page uses, for a fifth of the CPU time of a short test.
		"--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,PreloadTopChromeWebUI,SpareRendererForSitePerProcess",
		"--host-resolver-rules=MAP *.test 127.0.0.1, MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.*",
	)
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root otherwise
	}
	driver := startDriver(t, find(t, "chromedriver"))
	return openSession(t, driver, url, map[string]any{
		"goog:chromeOptions": map[string]any{"binary": binary, "args": args, "prefs": map[string]any{"profile.cookie_controls_mode": 1}},
		"goog:loggingPrefs":  map[string]any{"browser": "WARNING"},
	})
}

// OpenFirefox is Open for Firefox, in which every name leads to loopback. Command, Console, Look and Shoot need Chromium.
func OpenFirefox(t *testing.T, url string) *Page {
	t.Helper()
	prefs := map[string]any{
		"network.dns.forceResolve": "127.0.0.1", "network.trr.mode": 5, "network.proxy.type": 0, // no DNS over HTTPS, and no proxy
		"network.cookie.cookieBehavior":          1, // no third-party cookies
		"network.captive-portal-service.enabled": false, "network.connectivity-service.enabled": false,
		"datareporting.policy.dataSubmissionEnabled": false, "toolkit.telemetry.enabled": false,
	}
	binary := find(t, "firefox-esr", "firefox")
	driver := startDriver(t, find(t, "geckodriver"), "--websocket-port=0", "--profile-root", t.TempDir())
	return openSession(t, driver, url, map[string]any{
		"moz:firefoxOptions": map[string]any{"binary": binary, "args": []string{"-headless"}, "prefs": prefs},
	})
}

// find returns the path of the first program that is installed, or skips the test.
func find(t *testing.T, names ...string) string {
	t.Helper()
	slow.Test(t) // starts a browser
	for _, name := range names {
		path, err := exec.LookPath(name)
		if err == nil {
			return path
		}
	}
	t.Skipf("needs %s", names[0])
	return ""
}

// startDriver returns the URL of a driver. It names a port, because with port 0, Chromium's driver
// takes a free IPv6 port, and exits if the same IPv4 port is in use.
func startDriver(t *testing.T, program string, args ...string) string {
	t.Helper()
	driver, err := launch.Server(t.Context(), func(port int) (daemon.Options, error) {
		return daemon.Options{Bin: program, Args: append(args, "--port="+strconv.Itoa(port)), Env: os.Environ()}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.PID, syscall.SIGKILL) // a browser would keep the driver's log open
		driver.Kill()
	})
	return "http://" + driver.Addr
}

func openSession(t *testing.T, driver, url string, capabilities map[string]any) *Page {
	t.Helper()
	capabilities["acceptInsecureCerts"] = true
	p := &Page{t: t, session: driver}
	var made struct{ SessionID string }
	p.Ask("/session", map[string]any{"capabilities": map[string]any{"alwaysMatch": capabilities}}, &made)
	p.session += "/session/" + made.SessionID
	t.Cleanup(func() {
		r, err := http.NewRequest(http.MethodDelete, p.session, nil)
		if err != nil {
			return
		}
		resp, err := http.DefaultClient.Do(r)
		if err == nil {
			resp.Body.Close()
		}
	})
	p.Load(url)
	return p
}
