package supervisor

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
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
	if isOutsider(tag("a"), nil) || isOutsider(tag("a"), []string{tag("b"), tag("a")}) || !isOutsider(tag("a"), []string{tag("b"), "", "."}) {
		t.Error("only a gate that agrees with none of the running ones is an outsider")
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
		if !errors.Is(err, ErrOtherSecret) || !errors.As(err, new(UsageError)) || strings.Contains(err.Error(), newSecret) {
			t.Errorf("got %v", err)
		}
	}
	if door := server.sale(t); door.Rate != "" || door.Waiting+door.Inside > 0 {
		t.Errorf("the door is %+v", door)
	}

	// The only gate may replace its secret at once. Its check cannot know that it is the only one.
	first.base.CookieSecrets = newSecret
	first.check("")
	first.wantSaid("unless this start replaces that gate", true)
	first.restart("")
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
