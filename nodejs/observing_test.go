package nodejs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestObserving(t *testing.T) {
	t.Parallel()
	runBothWays(t, "testdata/observing.mjs", []programCase{
		{name: "operations", want: "create:ok create:unavailable read:ok renew:ok change:ok lookup:ok map:ok create:waiting delete:ok delete:ok"},
		{name: "background renewal", want: "renew:ok"},
		{name: "calls without a response", singly: true, want: "read:canceled read:timeout read:timeout read:indeterminate"},
		{name: "contexts of callers", want: "create:ok create:ok create:ok"},
		{name: "echoed token", want: "2 true"},
		{name: "faulty subscriber", want: "sold true"},
		{name: "failover", singly: true, want: "ticketing: leaving first for second: HTTP 503: no leader\n50 true"},
		{name: "routine endings", singly: true, want: "[]"},
		{name: "flapping address", singly: true, want: "ticketing: it has stopped answering: HTTP 502: the response has no explanation"},
		{
			name: "messages",
			want: "others hold or wait for seat-12, seat-13; choose other seats\nothers hold or wait for seat-12; choose other seats\n" +
				"not enough of these keys are free; choose other seats\ntrue\ntrue",
		},
	})
}

// tracedShop follows the manual's lines. It prints each span's name and result, and whether the checkout is its parent.
const tracedShop = `
import { context } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { TracerProvider } from "@opentelemetry/sdk-trace";
import { hold } from "@ticketing-go/ticketing";

const spans = [];
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [{ onStart() {}, onEnd: (span) => spans.push(span) }] }));
await trace.getTracer("shop").startActiveSpan("checkout", async (checkout) => {
  await hold(["seat-12"], 600, () => {}, { queue: false });
  for (const { name, attributes, parentSpanContext, duration } of spans) {
    const isChild = parentSpanContext?.spanId === checkout.spanContext().spanId;
    console.log(name, attributes["ticketing.result"], isChild, duration[0] < 600 && duration[0] + duration[1] > 0);
  }
});
`

func TestOpenTelemetry(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	sdk := filepath.Join(npmModules("opentelemetry"), "@opentelemetry")
	if _, err := os.Stat(sdk); err != nil {
		t.Skip(needsPackages)
	}
	page, err := markdown.Read("README.md")
	must(t, err)
	code, err := page.Named("tracing")
	must(t, err)
	dir := newProject(t)
	must(t, os.Symlink(sdk, filepath.Join(dir, "node_modules", "@opentelemetry")))
	program := filepath.Join(dir, "shop.mjs")
	must(t, os.WriteFile(program, []byte(code+tracedShop), 0o600))

	const want = "ticketing create ok true true\nticketing delete ok true true\n"
	if out, log := newShop(t).Run(program); out != want || log != "" {
		t.Errorf("the program printed %q and %q, want %q", out, log, want)
	}
}
