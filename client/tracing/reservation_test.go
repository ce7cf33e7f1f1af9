package tracing_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/ticketing-go/ticketing/client/reservation"
)

type spans struct{ tracer trace.Tracer }

func (s spans) Observe(ctx context.Context, call reservation.Call) {
	_, span := s.tracer.Start(ctx, "ticketing "+call.Operation, trace.WithTimestamp(call.Start), trace.WithSpanKind(trace.SpanKindClient))
	span.SetAttributes(attribute.String("ticketing.result", call.Result), attribute.String("ticketing.member", call.Member))
	if call.Result != "ok" && call.Result != "waiting" {
		span.SetStatus(codes.Error, call.Result)
	}
	span.End(trace.WithTimestamp(call.Start.Add(call.Duration)))
}

func TestTheGuideShowsTheTestedObserver(t *testing.T) {
	source, err := os.ReadFile("reservation_test.go")
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	tested := regexp.MustCompile(`(?s)\ntype spans .*?\n}\n`).FindString(string(source))
	if tested == "" || !strings.Contains(string(guide), tested) {
		t.Errorf("the guide lacks these lines:%s", tested)
	}
}

func TestARefusedCartIsAChildOfItsCallersSpan(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		io.WriteString(w, `{"code":"unavailable","keys":["seat-12"]}`)
	}))
	defer server.Close()
	seen := tracetest.NewSpanRecorder()
	tracer := sdk.NewTracerProvider(sdk.WithSpanProcessor(seen)).Tracer("shop")
	tickets, err := reservation.New(server.URL, reservation.Options{Observer: spans{tracer}, DisableStreams: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, parent := tracer.Start(t.Context(), "checkout")
	tickets.Reserve(ctx, reservation.Request{Keys: []string{"seat-12"}})
	tickets.Close()

	ended := seen.Ended()
	if len(ended) != 1 {
		t.Fatalf("%d spans, want 1", len(ended))
	}
	s := ended[0]
	if s.Name() != "ticketing create" || s.Status().Code != codes.Error || s.Parent().SpanID() != parent.SpanContext().SpanID() {
		t.Errorf("span %s, status %v, parent %v", s.Name(), s.Status(), s.Parent().SpanID())
	}
	want := attribute.NewSet(attribute.String("ticketing.result", "unavailable"), attribute.String("ticketing.member", server.URL))
	if got := attribute.NewSet(s.Attributes()...); !got.Equals(&want) {
		t.Errorf("attributes %v, want %v", got.ToSlice(), want.ToSlice())
	}
}
