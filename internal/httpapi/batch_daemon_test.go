package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// singleFormOf returns the request that an operation stands for.
func singleFormOf(t testing.TB, operation []byte) (method, target, body string) {
	var rest map[string]json.RawMessage
	if err := json.Unmarshal(operation, &rest); err != nil {
		t.Fatalf("%s: %v", operation, err)
	}
	take := func(name string) (text string, given bool) {
		given = json.Unmarshal(rest[name], &text) == nil
		delete(rest, name)
		return text, given
	}
	op, _ := take("op")
	id, _ := take("id")
	route := map[string][2]string{"create": {"PUT"}, "wait": {"POST", "/wait"}, "read": {"GET"}, "renew": {"POST", "/renew"}, "delete": {"DELETE"}}[op]
	target = "/v1/reservations/" + strings.ReplaceAll(url.PathEscape(id), ".", "%2E") + route[1]
	if serial, given := take("serial"); given {
		target += "?serial=" + url.QueryEscape(serial)
	}
	var pairs []string
	for name, value := range rest {
		pairs = append(pairs, fmt.Sprintf("%q:%s", name, value))
	}
	return route[0], target, "{" + strings.Join(pairs, ",") + "}"
}

// asResult returns what a batch should report instead of a response.
func asResult(t testing.TB, response *http.Response) fields {
	result := fields{}
	if body, _ := io.ReadAll(response.Body); len(body) > 0 && json.Unmarshal(body, &result) != nil {
		t.Fatalf("got %s", body)
	}
	result["status"] = float64(response.StatusCode)
	if ended := response.Header.Get("Ticketing-Ended"); ended != "" {
		result["ended"] = ended
	}
	if after, err := strconv.ParseFloat(response.Header.Get("Retry-After"), 64); err == nil {
		result["retry_after_seconds"] = after
	}
	return result
}

// world is one of two sets of reservations that go through the same operations. Its name stands for @ in them.
type world struct {
	client
	name    string
	serials map[string]string // the latest of each ID
}

func (w *world) render(id, operation string) string {
	return strings.NewReplacer("@", w.name, "SERIAL", cmp.Or(w.serials[id], "1")).Replace(operation)
}

// normalize removes what depends on the world or on time.
func (w *world) normalize(result fields) (same fields) {
	if serial, ok := result["serial"].(string); ok {
		id := result["id"].(string)
		result["serial"] = serial == w.serials[id]
		w.serials[id] = serial
	}
	for _, name := range []string{"token", "expires_in_seconds", "poll_after_seconds"} {
		_, present := result[name]
		result[name] = present
	}
	delete(result, "eta_seconds")
	text, _ := json.Marshal(result)
	_ = json.Unmarshal([]byte(strings.ReplaceAll(string(text), w.name, "@")), &same)
	return same
}

// randomOperation has keys and a semaphore that only the IDs of one group use. Some of its parts are invalid.
func randomOperation(random *rand.Rand, group int, id string) string {
	pick := func(usual []string, rare ...string) string {
		if random.IntN(10) == 0 {
			return rare[random.IntN(len(rare))]
		}
		return usual[random.IntN(len(usual))]
	}
	op := pick([]string{"create", "create", "create", "wait", "read", "read", "renew", "delete"}, "delete")
	id = pick([]string{id}, id, id, id+" ", id+"/", "..", id+strings.Repeat("x", 128), id+`\u00e9`)
	rest := pick([]string{"", `,"serial":"SERIAL"`}, `,"serial":""`, `,"serial":"0"`, `,"serial":"x"`, `,"serial":"999999999999"`)
	lease := pick([]string{`,"lease_seconds":1800`}, `,"lease_seconds":0`, `,"lease_seconds":1801`, `,"lease_seconds":1.5`,
		`,"lease_seconds":"9"`, `,"lease_seconds":1e999`, `,"lease_seconds":900.0`, `,"lease":1`, `,"Lease_seconds":1`)
	switch op {
	case "create":
		rest = pick([]string{""}, "", "", rest) + lease + `,"claim_seconds":1800,"idle_seconds":7200` + pick(
			[]string{`,"keys":["@/G-1"]`, `,"keys":["@/G-2","@/G-1"],"queue":true`, `,"keys":["@/G-2"],"queue":true`, `,"semaphore":"@/G"`, `,"semaphore":"@/none"`},
			``, `,"keys":[]`, `,"keys":["foreign"]`, `,"keys":["@/a","@/a"]`, `,"keys":["@/a\r"]`, `,"keys":["@/a b",null]`, `,"keys":["\ud800"]`,
			",\"keys\":[\"\xff\"]", `,"semaphore":"@/G","keys":["@/a"]`, `,"semaphore":"@/G","queue":false`,
			`,"keys":["@/`+strings.Repeat("é", 65)+`"]`)
	case "renew":
		rest += lease
	}
	return fmt.Sprintf(`{"op":"%s","id":"%s"%s}`, op, id, strings.ReplaceAll(rest, "/G", fmt.Sprint("/", group)))
}

func TestABatchEqualsItsSingleRequests(t *testing.T) {
	const groups, rounds = 4, 200
	tokens := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokens, []byte("alpha alpha alpha/\nomega omega omega/\n"), 0o600))
	n := startFleet(t, 1, "CLIENT_TOKENS_FILE="+tokens).Nodes[0]
	var worlds [2]*world
	for i, name := range []string{"alpha", "omega"} {
		worlds[i] = &world{newClient(t, n.HTTP).as(name), name, map[string]string{}}
		for group := range groups {
			control(t, n, "PATCH", fmt.Sprint(name, "%2F", group), `{"capacity":1}`)
		}
	}
	batched, single := worlds[0], worlds[1]
	random, seen := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for range rounds {
		var operations [2][]string
		for group := range groups { // operations on different IDs of a batch have no order, so they must not interact
			id := fmt.Sprint(group, ":", random.IntN(3))
			for range 1 + random.IntN(4)/2 {
				operation := randomOperation(random, group, id)
				for i, w := range worlds {
					operations[i] = append(operations[i], w.render(id, operation))
				}
			}
		}
		results := resultsOf(t, []byte(batched.do("POST /v1/batch ["+strings.Join(operations[0], ",")+"]").want(200).text))
		for i, operation := range operations[1] {
			method, target, body := singleFormOf(t, []byte(operation))
			r := single.do(method + " " + target + " " + body)
			want := single.normalize(asResult(t, &http.Response{StatusCode: r.status, Header: r.header, Body: io.NopCloser(strings.NewReader(r.text))}))
			if got := batched.normalize(results[i]); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s:\n got %v\nwant %v", operation, got, want)
			}
			for _, name := range []string{"status", "state", "code", "ended"} {
				seen[fmt.Sprint(want[name])] = true
			}
		}
	}
	for outcome := range strings.FieldsSeq("204 400 422 held waiting offered released not_found not_held conflict unavailable forbidden unknown_semaphore") {
		if !seen[outcome] {
			t.Errorf("no operation ended with %s", outcome)
		}
	}
}

func TestBatchesThroughAFollowerSurviveTheLeader(t *testing.T) {
	f := startFleet(t, 3)
	var leader *fleet.Node
	eventually(t, "a leader is elected", func() bool { leader = f.Leader(); return leader != nil })
	follower := f.Nodes[(leader.Slot+1)%3]
	control(t, follower, "PATCH", "door", `{"capacity":0}`)
	c := newClient(t, follower.HTTP)
	creations := "POST /v1/batch " + repeated(maxBatchOps, func(i int) string {
		return fmt.Sprintf(`{"op":"create","id":"%d","semaphore":"door","idle_seconds":7200}`, i)
	})
	serials := make([]any, maxBatchOps)
	allWaiting := func(r response) bool {
		waiting := 0
		for i, result := range resultsOf(t, []byte(r.want(200).text)) {
			if result["status"] == 503.0 {
				continue
			}
			serials[i] = cmp.Or(serials[i], result["serial"])
			if result["id"] != fmt.Sprint(i) || result["state"] != "waiting" || result["serial"] != serials[i] {
				t.Fatalf("operation %d got %v, want serial %v", i, result, serials[i])
			}
			waiting++
		}
		return waiting == maxBatchOps
	}

	interrupted := c.start(creations)
	eventually(t, "the batch has begun", func() bool { return c.do("GET 0").status == 202 || len(interrupted) > 0 })
	must(t, leader.Signal(syscall.SIGKILL))
	allWaiting(<-interrupted)
	eventually(t, "all are created", func() bool { return allWaiting(c.do(creations)) })
	eventually(t, "all are polled", func() bool { return allWaiting(c.do("POST /v1/batch " + repeated(maxBatchOps, pollOf))) })
}
