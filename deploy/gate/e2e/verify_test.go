package e2e

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// vector is an element of deploy/gate/verify/vectors.json.
type vector struct {
	Name, Key, Entry, Signature, Verdict string
	Now                                  int64
}

// verifier is a server of testdata/verify.
type verifier struct {
	program string
	probe   []string // arguments that fail if the framework is not installed
	args    []string // ADDRESS stands for the server's
	env     string
}

var verifiers = map[string]verifier{
	"django":      {program: "python3", probe: frameworks["django"].probe, args: []string{"-B", "shop.py", "ADDRESS", "wsgi"}},
	"django asgi": {program: "python3", probe: frameworks["django"].probe, args: []string{"-B", "shop.py", "ADDRESS", "asgi"}},
	"express":     {program: "node", args: []string{"shop.cjs", "ADDRESS"}},
	"fetch":       {program: "node", args: []string{"shop.cjs", "ADDRESS"}, env: "FETCH=yes"},
	"php":         {program: "php", args: []string{"-n", "-S", "ADDRESS", "shop.php"}},
	"php, late":   {program: "php", args: []string{"-n", "-S", "ADDRESS", "shop.php"}, env: "LATE=yes"},
	"woocommerce": {program: "php", args: []string{"-n", "-S", "ADDRESS", "shop.php"}, env: "PLUGIN=yes"},
}

func (v verifier) start(t *testing.T) verifyingShop {
	t.Helper()
	program := lookPath(t, v.program)
	if v.probe != nil && exec.CommandContext(t.Context(), program, v.probe...).Run() != nil {
		t.Skip("needs the framework; .ci/run gate-proxies installs it")
	}
	here, err := filepath.Abs(".")
	check(t, err)
	address := freeAddress(t)
	expand := strings.NewReplacer("ADDRESS", address, "shop.", here+"/testdata/verify/shop.")
	var args []string
	for _, arg := range v.args {
		args = append(args, expand.Replace(arg))
	}
	env := append(strings.Fields(v.env), "PYTHONPATH="+here+"/../verify")
	server := start(t, daemon.Options{Bin: program, Args: args, Env: env})
	awaitStatus(t, server, "http://"+address+"/", http.StatusOK)
	return verifyingShop{&gatetest.Browser{T: t, URL: "http://" + address}}
}

type verifyingShop struct{ client *gatetest.Browser }

// verification is what a shop has made of a request.
type verification struct {
	Entries []string // from each place where a shop's code can read the header
	Log     string
	verdict string
}

func (s verifyingShop) send(t *testing.T, method, uri string, v vector, further ...string) (got verification) {
	t.Helper()
	headers := []string{"Test-Key: " + hex.EncodeToString([]byte(v.Key)), fmt.Sprint("Test-Now: ", v.Now)}
	if v.Entry != "" {
		headers = append(headers, "Ticketing-Entry: "+v.Entry)
	}
	if v.Signature != "" {
		headers = append(headers, "Ticketing-Signature: "+v.Signature)
	}
	response := s.client.Send(method, uri, append(headers, further...)...)
	err := json.Unmarshal([]byte(response.Body), &got)
	if err != nil || len(got.Entries) == 0 {
		t.Fatalf("%+v: %d %.500s", v, response.Status, response.Body)
	}
	got.verdict = response.Header.Get("Ticketing-Verdict")
	return got
}

// want posts a vector, and checks the verdict, the entry and the log.
func (s verifyingShop) want(t *testing.T, v vector, further ...string) {
	t.Helper()
	got := s.send(t, http.MethodPost, "/?a=1&ticketing-check=1", v, further...)
	if got.verdict != v.Verdict {
		t.Errorf("%s: got %q, want %q, for %q", v.Name, got.verdict, v.Verdict, v.Signature)
	}

	finding, action, _ := strings.Cut(v.Verdict, " ")
	wantEntry, wantLog := v.Entry, "would refuse"
	if action == "refused" {
		wantEntry, wantLog = "open", "refuses"
	}
	if slices.ContainsFunc(got.Entries, func(entry string) bool { return entry != wantEntry }) {
		t.Errorf("%s: the shop sees the entries %q, want %q", v.Name, got.Entries, wantEntry)
	}

	if finding == "" || finding == "valid" {
		gatetest.Equal(t, v.Name+": the log", got.Log, "")
		return
	}
	if !strings.Contains(got.Log, wantLog) || !strings.Contains(got.Log, "signature is "+finding) || strings.Count(got.Log, "\n") != 1 {
		t.Errorf("%s: the log has %q", v.Name, got.Log)
	}
}

func TestShopsVerifyTheSignature(t *testing.T) {
	var file struct{ Vectors []vector }
	check(t, json.Unmarshal([]byte(readFile(t, "../verify/vectors.json")), &file))
	valid := file.Vectors[0]
	vectors := slices.Concat(file.Vectors, spoiledVectors(t, valid))

	for name, v := range verifiers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := v.start(t)
			for _, each := range vectors {
				shop.want(t, each)
			}

			repeated := valid
			repeated.Name, repeated.Verdict = "a repeated entry", "wrong refused"
			shop.want(t, repeated, "Ticketing-Entry: guest")
			repeated.Name, repeated.Signature = "a repeated signature", "1 2"
			shop.want(t, repeated, "Ticketing-Signature: 3 4")

			malformed := valid
			malformed.Key += "0"
			got := shop.send(t, http.MethodPost, "/", malformed)
			if !strings.Contains(got.Log, "malformed") || strings.Contains(got.Log, valid.Key) {
				t.Errorf("with a malformed key, the log has %q", got.Log)
			}

			unsigned := valid
			unsigned.Signature = ""
			got = shop.send(t, http.MethodGet, "/?no-ticketing-check=1&a=ticketing-check", unsigned)
			if got.Log != "" || got.verdict != "" || got.Entries[0] != "open" {
				t.Errorf("a stranger's GET: %+v", got)
			}

			got = shop.send(t, http.MethodPost, "/scan/%0Ame?token=private", unsigned)
			if !strings.Contains(got.Log, `"/scan/`) || strings.Contains(got.Log, "private") || strings.Count(got.Log, "\n") != 1 {
				t.Errorf("want one line with the path and without the query, got %q", got.Log)
			}
		})
	}
}

// spoiledVectors returns random changes of a valid vector. Noise in a word of its own does no harm, and any other does.
func spoiledVectors(t *testing.T, valid vector) []vector {
	const rounds = 40
	pieces := []string{"0", "f", "-", ".", ",", ";", "%s", "\\", `"`, "é", "\xff", "\xa0", "\x85", "\u2028", strings.Repeat("9", 1000)}
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	noise := func() (text string) {
		for range 1 + random.IntN(4) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text
	}
	spoil := func(text string) string {
		at := 1 + random.IntN(len(text)-1) // Python's server trims some of the pieces at the ends
		return text[:at] + noise() + text[at:]
	}

	var vectors []vector
	for range rounds {
		word := valid
		word.Name = "a random word"
		word.Signature = strings.Replace(valid.Signature, " ", " "+noise()+" ", 1)

		header := valid
		header.Name, header.Verdict = "a spoiled signature", "wrong refused"
		header.Signature = spoil(valid.Signature)

		entry := valid
		entry.Name, entry.Verdict = "a spoiled entry", "wrong refused"
		entry.Entry = spoil(valid.Entry)

		vectors = append(vectors, word, header, entry)
	}
	return vectors
}
