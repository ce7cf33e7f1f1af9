package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/gate/codes"
	"github.com/ticketing-go/ticketing/gate/sitecheck"
	"github.com/ticketing-go/ticketing/internal/input"
)

const siteCheckHelp = `Tests that a site can sell, and only through its gate: the proxies, caches and CDN, the door and the shop.
Run it from outside your network.
Each URL is a protected page that is harmless to load, such as the product, the cart and the checkout.

It takes up to a minute, with the door open or paused. It sends only GET requests, and takes no place
in the queue. It exits with 1 if a check fails. What it cannot tell for certain is a warning, so read
those too (docs/SITE-CHECK.md).

To check a gate's flags without starting it, use "ticketing gate --check-config" instead.`

var errSiteCheck = errors.New("the site has not passed the check")

type siteCheckFlags struct {
	codeFile, address, ca string
	json                  bool
}

func (w *World) siteCheckCommand() *cobra.Command {
	var f siteCheckFlags
	c := &cobra.Command{
		Use:     "check URL... --code-file FILE",
		Short:   "Test a site's proxies, caches and CDN from outside",
		Long:    siteCheckHelp,
		Example: "  ticketing gate check https://tickets.example.com/event https://tickets.example.com/cart --code-file staff.csv",
		RunE: func(c *cobra.Command, urls []string) error {
			opts, err := f.options(urls)
			if err != nil {
				return exit{err, exitUsage}
			}
			return w.checkSite(c.Context(), opts, f.json)
		},
	}
	set := c.Flags()
	set.SortFlags = false
	set.StringVar(&f.codeFile, "code-file", "", "`file` with a staff code, such as the gate's --staff list")
	set.StringVar(&f.address, "address", "", "this machine's public IP `address`, to compare with the one that the gate sees")
	set.StringVar(&f.ca, "ca", "", "`file` with the CA of the site's certificate (default: the system's)")
	set.BoolVar(&f.json, "json", false, "print the result as JSON")
	return c
}

func (f *siteCheckFlags) options(urls []string) (opts sitecheck.Options, err error) {
	if len(urls) == 0 || len(urls) > sitecheck.MaxPages {
		return opts, fmt.Errorf("give the URLs of 1 to %d protected pages", sitecheck.MaxPages)
	}
	for i, text := range urls {
		page, err := sitecheck.ParsePage(input.Value(text))
		if err != nil {
			return opts, fmt.Errorf("URL %d: %w", i+1, err)
		}
		opts.Pages = append(opts.Pages, page)
	}
	if f.address != "" {
		address, err := netip.ParseAddr(input.Value(f.address))
		if err != nil {
			return opts, errors.New("--address must be an IP address, such as 203.0.113.9")
		}
		opts.Address = address.Unmap().WithZone("")
	}
	if f.ca != "" {
		opts.RootCAs, err = input.ReadCertPool(input.Path(f.ca))
		if err != nil {
			return opts, fmt.Errorf("--ca: %w", err)
		}
	}
	if f.codeFile == "" {
		return opts, errors.New("--code-file must name a file with a staff code, such as the gate's --staff list")
	}
	list, err := codes.ReadFile(input.Path(f.codeFile))
	if err != nil {
		return opts, fmt.Errorf("--code-file: %w", err)
	}
	opts.Code = list[0]
	return opts, nil
}

func (w *World) checkSite(ctx context.Context, opts sitecheck.Options, asJSON bool) error {
	fmt.Fprintln(w.Errs, "This takes up to a minute. If you interrupt it, purge the site's cache.")
	if !asJSON {
		opts.Progress = func(f sitecheck.Finding) { fmt.Fprintln(w.Out, f) }
	}
	report, err := sitecheck.Run(ctx, opts)
	if err != nil {
		return err
	}
	if asJSON {
		encoder := json.NewEncoder(w.Out)
		encoder.SetIndent("", "  ")
		err = encoder.Encode(report)
	} else {
		w.summarizeSiteCheck(report)
	}
	if !report.Passed {
		return exit{errSiteCheck, exitBad}
	}
	return err
}

func (w *World) summarizeSiteCheck(report sitecheck.Report) {
	fmt.Fprintln(w.Out, "\nThis check cannot see:")
	for _, item := range report.NotChecked {
		fmt.Fprintln(w.Out, "  -", item)
	}
	fmt.Fprintf(w.Out, "\nfailures: %d, warnings: %d\n", report.Failures, report.Warnings)
}
