package httpapi

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAProblemListsItsFieldsInAFixedOrder(t *testing.T) {
	const repeats = 20 // a map's order may be right by chance
	a := newWay(t, false, unreachable(t))
	for _, c := range []struct{ method, path, body, want string }{
		{http.MethodPut, "/v1/reservations/a", `{"z":1,"b":1,"keys":[1,"k",2],"a":1}`, "body.keys[0] body.keys[2] body.a body.b body.z"},
		{http.MethodGet, "/v1/reservations/a?z=1&b=1&a=1", "", "query.a query.b query.z"},
		{http.MethodGet, "/v1/reservations/a?wait=&serial=&z=", "", "query.serial"},
		{http.MethodPost, "/v1/batch", `[{"op":"read","id":"a","z":1,"b":1,"a":1}]`, "body.a body.b body.z"},
		{http.MethodGet, "/v1/reservations/a?l=1&k=1&j=1&i=1&h=1&g=1&f=1&e=1&d=1&c=1&b=1&a=1", "",
			"query.a query.b query.c query.d query.e query.f query.g query.h query.i query.j"},
	} {
		for range repeats {
			w := httptest.NewRecorder()
			a.serve(w, httptest.NewRequest(c.method, "http://localhost"+c.path, strings.NewReader(c.body)))
			var p problem
			must(t, json.Unmarshal([]byte(strings.Trim(w.Body.String(), "[]\n")), &p))
			var got []string
			for _, field := range p.Errors {
				got = append(got, field.Location)
			}
			if p.Status != http.StatusUnprocessableEntity || strings.Join(got, " ") != c.want {
				t.Fatalf("%s %s %s: got %d with %s, want 422 with %s", c.method, c.path, c.body, p.Status, got, c.want)
			}
		}
	}
}
