package supervisor

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	oldSecret = "the-secret-before-a-rotation"
	newSecret = "the-secret-after-a-rotation"
)

// pool returns a server that has the semaphores door and side.
func pool(t *testing.T) *site {
	server := newSite(t)
	server.restart("")
	must(t, server.admin.SetSemaphore(t.Context(), "side", reservation.Controls{Capacity: new(9)}))
	return server
}

// gateWith returns a gate on the server of s, which has yet to start.
func (s *site) gateWith(secrets string) *site {
	gate := newSite(s.t).on(s)
	gate.base.CookieSecrets = secrets
	return gate
}

// tryStart returns the error of a start, and stops the gate.
func (s *site) tryStart(flags string) error {
	gate, err := New(s.t.Context(), s.config(flags))
	if err != nil {
		return err
	}
	defer gate.Close()
	defer gate.Stop()
	return gate.Start(s.t.Context())
}

func TestWhichSecretsAgree(t *testing.T) {
	tag := func(list string) string { return secretTag(gatedir.SplitSecrets(list)) }
	for pair, want := range map[string]bool{
		"old old": true, "old old,new": true, "old,new new,old": true, "new,old new": true,
		"old new": false, "old new,old": false, "old,new new": false, "a,old b,old": false,
	} {
		a, b, _ := strings.Cut(pair, " ")
		if agree(tag(a), tag(b)) != want || agree(tag(b), tag(a)) != want {
			t.Errorf("%s should agree: %t", pair, want)
		}
	}
	for lists, want := range map[string]bool{"a": false, "a b a": false, "new,old old": false, "a b c,d": true} {
		var tags []string
		for list := range strings.FieldsSeq(lists) {
			tags = append(tags, tag(list))
		}
		if isOutsider(tags[0], tags[1:]) != want {
			t.Errorf("the first of %s should be an outsider: %t", lists, want)
		}
	}
	if long := tag(strings.Repeat(oldSecret+",", 99)); len(long) > 128 || strings.Contains(long, oldSecret) {
		t.Errorf("the tag is %q", long)
	}
}

func TestGateWithAnotherSecretChangesNothing(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	server := pool(t)
	first := server.gateWith(oldSecret)
	first.restart("")
	second := server.gateWith(newSecret)
	second.base.Controls.Rate = "1/m"
	_, checkErr := Check(t.Context(), second.config(""))
	for _, err := range []error{checkErr, second.tryStart(""), second.tryStart("")} {
		_, isUsage := errors.AsType[UsageError](err)
		if !errors.Is(err, ErrOtherSecret) || !isUsage || strings.Contains(err.Error(), newSecret) {
			t.Errorf("got %v", err)
		}
	}
	if door := server.sale(t); door.Rate != "" || door.Waiting+door.Inside > 0 {
		t.Errorf("the door is %+v", door)
	}

	// The only gate may replace its secret at once. Its check cannot know that it is the only one.
	first.base.CookieSecrets = newSecret
	first.check("")
	first.wantSaid("a start may fail unless it replaces that gate", true)
	first.restart("")
}

// logLines passes on the first line of a log.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func TestGateThatSkipsAStepOfARotationIsReported(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	server := pool(t)
	lines := make(logLines, 1) // for the first line
	first := server.gateWith(oldSecret)
	first.base.Log = slog.New(slog.NewTextHandler(lines, nil))
	first.restart("")
	server.gateWith(newSecret + "," + oldSecret).restart("")
	select {
	case line := <-lines:
		if !strings.Contains(line, "the gates have different secrets") {
			t.Error(line)
		}
	case <-time.After(realtime.Hang):
		t.Error("the running gate has logged nothing")
	}
}

func TestRollCallObstructsNoCorrectStart(t *testing.T) {
	t.Parallel()
	server := pool(t)
	gates := []*site{server.gateWith(""), server.gateWith("")}
	for _, secrets := range []string{oldSecret, oldSecret + "," + newSecret, newSecret + "," + oldSecret, newSecret} {
		for _, gate := range gates {
			gate.base.CookieSecrets = secrets
			if said := gate.check(""); said != "" {
				t.Errorf("with %s, the check says: %s", secrets, said)
			}
			gate.restart("")
		}
	}
	server.gateWith("the-secret-of-an-unrelated-gate").restart("semaphore=side")

	// A server up to 1.21.0 rejects the roll call. A gate that has got in that way also restarts after the server's upgrade.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.own.api})
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/load") {
			http.Error(w, `{"code":"invalid"}`, http.StatusUnprocessableEntity)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer older.Close()
	stray := server.gateWith("the-secret-of-a-stray-gate")
	stray.base.Cluster = older.Listener.Addr().String()
	stray.restart("")
	stray.base.Cluster = server.own.api
	stray.restart("")
}
