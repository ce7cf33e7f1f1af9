//go:build pretix

package e2e

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

var (
	compareBrake = flag.Bool("brake", false, "instead, admit at a multiple of the shop's rate, with and without the brake")
	saleTime     = flag.Duration("sale", 170*time.Second, "with -brake: length of each sale")
	rateFactor   = flag.Float64("times", 3, "with -brake: that multiple")
	slowSetting  = flag.Duration("slow", time.Second, "with -brake: the gate's --slow")
	thinkTime    = flag.Duration("think", 4*time.Second, "with -brake: a buyer's mean pause before each of the four later steps")
	probeBuyers  = flag.Int("probe", 30, "with -brake: size of the crowd that measures the shop's rate")
)

const (
	// screenshotAt is the share of a sale after which the dashboard is opened. Chromium takes processor time from the shop.
	screenshotAt = 0.85
	// progressSteps is how often a sale reports its progress until then.
	progressSteps = 10
	// backlogTime is how long the shop may take to serve the requests that an earlier sale has left.
	backlogTime = 2 * time.Minute
)

// compareBrakes prints a table of two sales whose queues never empty, and saves a screenshot of the dashboard during each.
func compareBrakes(t *testing.T, shop *pretix) {
	if os.Getenv("SCREENSHOTS") == "" {
		folder, err := os.MkdirTemp("", "ticketing-overload-")
		check(t, err)
		t.Setenv("SCREENSHOTS", folder)
	}
	check(t, os.MkdirAll(os.Getenv("SCREENSHOTS"), 0o755))
	probe := crowd{home: origin(shop.address), prefix: "probe-", buyers: *probeBuyers, limit: backlogTime}.run()
	if probe.orders != *probeBuyers {
		t.Fatalf("%d of %d orders while measuring the shop's rate: %v", probe.orders, *probeBuyers, probe.lastError)
	}
	shopRate := float64(probe.orders) / probe.lastOrder.Seconds()
	perMinute := max(1, int(60**rateFactor*shopRate))

	// The braked sale is first, because it leaves the smaller backlog.
	with := runSale(t, shop, "brake", perMinute, "--slow", slowSetting.String())
	awaitIdle(t, shop, "drained-")
	without := runSale(t, shop, "no-brake", perMinute)

	setup := fmt.Sprintf("%v at `--rate %d/m`; pretix serves %.0f/m", *saleTime, perMinute, 60*shopRate)
	fmt.Printf("| %s | `--slow %v` | no brake |\n| --- | --- | --- |\n", setup, *slowSetting)
	for i, row := range with {
		fmt.Printf("| %s | %s | %s |\n", row.name, row.value, without[i].value)
	}
	fmt.Printf("\nScreenshots of the dashboard are in %s.\n", os.Getenv("SCREENSHOTS"))
}

type figure struct{ name, value string }

func runSale(t *testing.T, shop *pretix, name string, perMinute int, gateFlags ...string) (figures []figure) {
	completed := t.Run(name, func(t *testing.T) {
		admin := freeAddress(t)
		gate := startGateFor(t, shop, append(gateFlags, "--admin", admin, "--rate", fmt.Sprintf("%d/m", perMinute))...)
		buyers := int(1.1 * float64(perMinute) * saleTime.Minutes())
		c := crowd{home: origin(gate.Addr), prefix: name + "-", buyers: buyers, limit: *saleTime, think: *thinkTime}
		var r *tally
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() { r = c.run() }) // ends at c.limit

		for step := 1; step <= progressSteps; step++ {
			pause(t.Context(), time.Duration(screenshotAt*float64(*saleTime))/progressSteps)
			fmt.Printf("%s: %.0f %% of the sale\n", name, 100*screenshotAt*float64(step)/progressSteps)
		}
		headline := shootDashboard(t, admin, "dashboard-"+name)
		running.Wait()
		stored := shop.orders(t, c.prefix)
		t.Logf("the dashboard showed %s; last error: %v", headline, r.lastError)
		figures = []figure{
			{"buyers admitted", fmt.Sprint(r.admitted)},
			{"orders confirmed to the buyer", fmt.Sprint(r.orders)},
			{"orders stored", fmt.Sprint(len(stored))},
			{"the shop's p50", fmt.Sprintf("%.2f s", r.percentile(50).Seconds())},
			{"the shop's p99", fmt.Sprintf("%.2f s", r.percentile(99).Seconds())},
			{"errors and timeouts", fmt.Sprint(r.errors)},
		}
	})
	if !completed || figures == nil {
		t.Fatalf("the sale %s did not run to its end", name)
	}
	return figures
}

// shootDashboard saves a screenshot, and returns the status in its corner.
func shootDashboard(t *testing.T, admin, name string) string {
	page := webdriver.Open(t, "about:blank")
	page.LogIn("http://"+admin, adminToken)
	page.Look(1440, 900, "light")
	page.Text("#sale-requests", `\d`)
	headline := page.Text("#state", ".")
	page.Shoot(name)
	page.Ask("/url", map[string]any{"url": "about:blank"}, nil)
	return strings.TrimSpace(headline)
}

// awaitIdle returns once a few buyers have ordered, and so the shop has worked off whatever was queued before them.
func awaitIdle(t *testing.T, shop *pretix, prefix string) {
	const buyers = 4
	if r := (crowd{home: origin(shop.address), prefix: prefix, buyers: buyers, limit: backlogTime}).run(); r.orders != buyers {
		t.Fatalf("%d of %d orders without load: %v", r.orders, buyers, r.lastError)
	}
}
