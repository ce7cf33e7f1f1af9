package sitecheck

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"unicode"
)

// Status is the outcome of one check.
type Status string

// Only Fail keeps a site from passing.
const (
	OK   Status = "ok"
	Warn Status = "warn" // the check cannot tell, or the fault is minor
	Fail Status = "fail"
)

// Finding is the result of one check. Its texts contain no control characters.
type Finding struct {
	Check  string `json:"check"`
	URL    string `json:"url"` // of the page, or the site's origin
	Status Status `json:"status"`
	Detail string `json:"detail"`
	Cure   string `json:"cure,omitempty"` // empty only if Status is OK
}

// String returns one line for a terminal.
func (f Finding) String() string {
	status := string(f.Status)
	if f.Status == Fail {
		status = strings.ToUpper(status)
	}
	return strings.TrimSpace(fmt.Sprintf("%-4s  %-10s  %s: %s. %s", status, f.Check, f.URL, f.Detail, f.Cure))
}

// Report is the result of a run.
type Report struct {
	Passed     bool      `json:"passed"`
	Failures   int       `json:"failures"`
	Warnings   int       `json:"warnings"`
	Checks     []Finding `json:"checks"`
	NotChecked []string  `json:"not_checked"` // what no run can see
}

var notChecked = []string{
	"POSTs, including webhooks, and whether a proxy repeats them",
	"whether the shop's own port is reachable, and whether a shop other than WooCommerce checks Ticketing-Entry",
	"other pages and host names, other locations of a CDN, and gates that did not answer",
	"slow payments, error pages for 5xx, and limits that only delay requests or that only a crowd reaches",
}

// verdict is a Finding without its subject.
type verdict struct {
	status       Status
	detail, cure string
	stopsStaff   bool // it could do harm if staff loaded another page
}

func ok(format string, args ...any) verdict {
	return verdict{status: OK, detail: fmt.Sprintf(format, args...)}
}

func warn(format string, args ...any) verdict { return failOrWarn(false, format, args...) }

func fail(format string, args ...any) verdict { return failOrWarn(true, format, args...) }

// failOrWarn returns a failure if the fault is certain, and otherwise a warning.
func failOrWarn(certain bool, format string, args ...any) verdict {
	v := verdict{status: Warn, detail: fmt.Sprintf(format, args...)}
	if certain {
		v.status = Fail
	}
	return v
}

func (v verdict) advise(cure string) verdict {
	v.cure = cure
	return v
}

// worse returns b if its status is worse than a's, and otherwise a.
func worse(a, b verdict) verdict {
	if a.status == Fail || b.status == OK || a.status == b.status {
		return a
	}
	return b
}

// unlessEnded replaces a verdict that may rest on requests that the end of the run has cut off.
func (v verdict) unlessEnded(ctx context.Context) verdict {
	if ctx.Err() != nil {
		return warn("not checked: the run ended first").advise("Repeat it with fewer URLs.")
	}
	return v
}

// recorder collects the findings of concurrent checks.
type recorder struct {
	progress func(Finding)

	mu     sync.Mutex
	report Report
}

// add reports whether v is OK.
func (r *recorder) add(check, subject string, v verdict) bool {
	f := Finding{Check: check, URL: printable(subject), Status: v.status, Detail: printable(v.detail), Cure: v.cure}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Checks = append(r.report.Checks, f)
	switch f.Status {
	case Fail:
		r.report.Failures++
	case Warn:
		r.report.Warnings++
	case OK:
	}
	if r.progress != nil {
		r.progress(f)
	}
	return f.Status == OK
}

// finish must follow the last call of add.
func (r *recorder) finish() Report {
	r.report.Passed = r.report.Failures == 0
	r.report.NotChecked = notChecked
	return r.report
}

// printable keeps a site's control characters from the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
