package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// libraries are modules that define send as clients do.
var libraries = map[string]string{
	"axios": `import axios from "axios";
		window.send = (method, url, data) => {
			const controller = new AbortController();
			axios({method, url, data, headers: {"X-App": "1"}, signal: controller.signal, timeout: 60000})
				.then(response => results.push(response.status), error => results.push(axios.isCancel(error) ? "abort" : error.status ?? "error"));
			return () => controller.abort();
		}`,
	"ky": `import ky from "ky";
		window.send = (method, url, body) => {
			const controller = new AbortController();
			ky(url, {method, body, headers: {"X-App": "1"}, signal: controller.signal, timeout: 60000})
				.then(response => results.push(response.status), error => results.push(error.name === "AbortError" ? "abort" : error.response?.status ?? "error"));
			return () => controller.abort();
		}`,
	"jQuery": `import $ from "jquery";
		window.send = (method, url, data) => {
			const request = $.ajax({method, url, data, headers: {"X-App": "1"}, processData: false, contentType: false, dataType: "html"});
			request.always((_, outcome) => results.push(request.status || outcome));
			return () => request.abort();
		}`,
	// Angular redraws when the last task of its zone has ended, and only for handlers that run in that zone.
	"zone.js": `import "zone.js";
		window.send = (method, url, body) => {
			let outcome, busy;
			const report = () => outcome && !busy && results.push(outcome) && (outcome = null);
			const zone = Zone.current.fork({name: "app", onHasTask(_parent, _current, _target, state) {
				busy = state.macroTask;
				report();
			}});
			const request = new XMLHttpRequest();
			zone.run(() => {
				request.onreadystatechange = () => {
					if (request.readyState !== 4) return;
					outcome = Zone.current === zone ? request.status || "abort" : "outside the zone";
					report();
				};
				request.open(method, url);
				request.setRequestHeader("X-App", "1");
				request.send(body);
			});
			return () => request.abort();
		}`,
}

// bundle returns a module with its imports as one script.
func bundle(t *testing.T, packages, module string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(packages, ".bin/esbuild"), "--bundle", "--log-level=error")
	cmd.Dir, cmd.Stdin, cmd.Stderr = filepath.Dir(packages), strings.NewReader(module), os.Stderr
	script, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(script)
}

func (r *room) openStorefrontWith(script string) {
	r.serve("/static/library.js", "text/javascript; charset=utf-8", script)
	r.openStorefront(`</script><script src="/static/library.js">`)
}

func TestScriptWithLibraries(t *testing.T) {
	t.Parallel()
	packages := findLibraries(t)
	page := webdriver.Open(t, "about:blank")
	run := func(name, script string, scenario func(*room)) {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.queued = true
			r.openStorefrontWith(script)
			scenario(r)
		})
	}
	for library, module := range libraries {
		script := bundle(t, packages, module)
		for name, scenario := range map[string]func(*room){
			"writes in a queue": writesInQueue, "a double click": doubleClick, "an abort": abortedOrder, "downloads": downloads,
		} {
			run(library+"/"+name, script, scenario)
		}
	}
	run("jQuery/HTML on the gate's site", bundle(t, packages, libraries["jQuery"]), htmlOnOneOrigin)
	run("ky/a timeout", bundle(t, packages, `import ky from "ky"; window.ky = ky`), libraryTimeout)
	run("Apollo", bundle(t, packages, `import * as apollo from "@apollo/client"; window.apollo = apollo`), apolloOperations)
}

// downloads reads a file at once, and another by a protected redirect after a wait.
func downloads(r *room) {
	file := r.addDownloads() + "/lenient"
	r.endVisit()
	r.Eval(fmt.Sprintf(`void send("GET", %q)`, file), nil)
	r.wantResults("200")
	r.get("/private/redirect?status=302&to=" + file)
	r.awaitTurn(position)
	r.wantResults("200")
}

// htmlOnOneOrigin asks for HTML, to which the gate responds with the waiting page. It does not say which hop of a write it has refused.
func htmlOnOneOrigin(r *room) {
	r.enter("/store", "Store")
	r.endVisit()
	r.post("/buy", "unsent")
	r.wantResults("429")
	r.Text(dialog, "You are in the queue")
	r.get("/checkout")
	r.awaitTurn(position)
	r.wantResults("200")
	r.wantOrders(0)
}

// libraryTimeout has one call give up during the wait, and another start after it.
func libraryTimeout(r *room) {
	r.endVisit()
	r.Eval(fmt.Sprintf(`void (
		addEventListener("ticketing-admitted", () => results.push("event")),
		ticketingGate.admission().then(() => ky(%[1]q, {timeout: 60000})).then(response => results.push(response.status)),
		ky(%[1]q, {timeout: 100}).catch(error => results.push(error.name)))`, r.url), nil)
	r.wantResults("TimeoutError")
	r.awaitTurn(position)
	r.wantResults("200", "event")
	r.wantOnePermit()
}

// apolloOperations posts queries and mutations to one URL at the same time.
func apolloOperations(r *room) {
	r.routes.HandleFunc("POST /graphql", func(w http.ResponseWriter, req *http.Request) {
		var operation struct{ OperationName string }
		if err := json.NewDecoder(req.Body).Decode(&operation); err != nil {
			r.t.Error(err)
		}
		req.PostForm = map[string][]string{"name": {operation.OperationName}}
		r.placeOrder(req)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"data": {"status": 200}}`)
	})
	r.endVisit()
	r.Eval(fmt.Sprintf(`void (async ({ApolloClient, HttpLink, InMemoryCache, gql}) => {
		const client = new ApolloClient({link: new HttpLink({uri: %q, headers: {"X-App": "1"}}), cache: new InMemoryCache()});
		const report = operation => operation.then(({data}) => results.push(data.status), error => results.push(error.message));
		for (const name of ["Seats", "Prices"]) report(client.query({query: gql("query " + name + " {status}")}));
		await new Promise(resume => setTimeout(resume)); // Apollo sends a query later than a mutation
		for (const name of ["Two", "Three"]) report(client.mutate({mutation: gql("mutation " + name + " {status}")}));
	})(apollo)`, r.url+"/graphql"), nil)
	r.awaitTurn(position)
	r.wantInOrder("Seats", "Prices", "Two", "Three")
}
