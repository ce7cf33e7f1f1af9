package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

// observer defines observe(base, files), which makes many kinds of call, and returns one line for all that the page can see of each.
const observer = `
async function byFetch(url, options, wrap) {
	try {
		const response = await (wrap ? fetch(new Request(url, options)) : fetch(url, options));
		return [response.status, response.type, response.url, response.redirected, response.clone().redirected, await response.text()];
	} catch (error) {
		return [error.name];
	}
}
function byXHR(url, {method = "GET", headers = {}, body}, async, aborts) {
	return new Promise(resolve => {
		const xhr = new XMLHttpRequest(), events = [];
		for (const type of ["readystatechange", "loadstart", "load", "error", "abort", "loadend"]) {
			xhr.addEventListener(type, () => events.push(type + xhr.readyState + ":" + xhr.status));
		}
		xhr.onloadend = () => resolve([[...new Set(events)], events.filter(name => !name.startsWith("readystatechange3")).length, xhr.responseURL, xhr.responseText]);
		xhr.open(method, url, async);
		xhr.abort(); // which does nothing before send
		Object.entries(headers).forEach(header => xhr.setRequestHeader(...header));
		try {
			xhr.send(body);
		} catch (error) {
			resolve([events, error.name]);
		}
		if (aborts) xhr.abort();
	});
}
async function observe(base, files) {
	const lines = [[XMLHttpRequest.name, XMLHttpRequest.DONE, Object.keys(XMLHttpRequest.prototype), new XMLHttpRequest().constructor === XMLHttpRequest]];
	lines.push(await byXHR(base + "/show", {}, true, true));
	const via = (status, to) => base + "/redirect?" + new URLSearchParams({status, to});
	const post = {method: "POST", body: "seat=1", headers: {"Content-Type": "application/json", Authorization: "Bearer 1"}};
	const calls = [
		[base + "/show", {}], [base + "/show#part", post], [files + "/strict", {}], [files + "/lenient", post],
		[via(302, files + "/strict"), {}], [via(301, files + "/lenient"), {method: "HEAD"}], [via(302, files + "/unreadable"), {}],
		[via(302, files + "/lenient"), post], [via(307, files + "/lenient"), post], [via(302, files + "/lenient"), {...post, method: "PUT"}],
		[via(303, base + "/show"), post], [via(307, "show"), post], [via(303, via(307, files + "/lenient")), post],
		[via(302, "data:,text"), {}], [base + "/redirect?status=302", {}],
	];
	for (const [url, options] of calls) {
		lines.push(await byFetch(url, options), await byFetch(url, options, true), await byXHR(url, options, true), await byXHR(url, options, false));
	}
	for (const redirect of ["manual", "error"]) lines.push(await byFetch(via(302, files + "/lenient"), {redirect}));
	lines.push(await byFetch(base + "/show", {body: "not with GET"}), await byFetch(base + "/show", {signal: AbortSignal.abort()}));
	return lines.map(line => JSON.stringify(line).replaceAll(/static|private/g, ""));
}`

// showRequest responds with what a server sees of a call.
func showRequest(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	fmt.Fprint(w, req.Method, " ", req.Header["Content-Type"], req.Header["Authorization"], string(body))
}

// addDownloads adds /static/redirect and /private/redirect, and returns a storage host. Its path /strict allows no extra header.
func (r *room) addDownloads() (files string) {
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if headers := fmt.Sprint(req.Header); strings.Contains(strings.ToLower(headers), "ticketing-") {
			r.t.Errorf("the storage host got %s", headers)
		}
		if req.URL.Path != "/unreadable" {
			w.Header().Set("Access-Control-Allow-Origin", "*")
		}
		if req.URL.Path == "/lenient" {
			w.Header().Set("Access-Control-Allow-Headers", "*, Authorization")
			w.Header().Set("Access-Control-Allow-Methods", "*")
		}
		showRequest(w, req)
	}))
	r.t.Cleanup(storage.Close)
	for _, base := range []string{"/static", "/private"} {
		r.routes.HandleFunc(base+"/show", showRequest)
		r.routes.HandleFunc(base+"/redirect", func(w http.ResponseWriter, req *http.Request) {
			query := req.URL.Query()
			status, _ := strconv.Atoi(query.Get("status"))
			w.Header().Set("Access-Control-Allow-Credentials", "true")
			w.Header()["Location"] = query["to"]
			w.WriteHeader(status)
		})
	}
	return storage.URL
}

func (r *room) observe(page, base, files string) (lines []string) {
	r.Load(page)
	r.Eval(fmt.Sprintf("observe(%q, %q)", r.url+base, files), &lines)
	return lines
}

// TestScriptChangesNoResult compares calls that are not refused with the same calls of a page without the script.
func TestScriptChangesNoResult(t *testing.T) {
	t.Parallel()
	r := newRoom(t, webdriver.Open(t, "about:blank"))
	files := r.addDownloads()
	r.server.SetSemaphore("door", 5)
	r.servePage("/static/without", "<script>"+observer+"</script>")
	r.servePage("/static/with", `<script src="`+r.url+`/.gate/gate.js"></script><script>`+observer+"</script>")
	for _, site := range []string{r.elsewhere, r.url} {
		want := r.observe(site+"/static/without", "/static", files)
		if !strings.Contains(strings.Join(want, "\n"), `/strict",true,true,"GET`) {
			t.Fatalf("no download succeeds without the script: %q", want)
		}
		for _, base := range []string{"/static", "/private"} {
			for i, got := range r.observe(site+"/static/with", base, files) {
				if got != want[i] {
					t.Errorf("call %d from %s to %s:\n got %s\nwant %s", i, site, base, got, want[i])
				}
			}
		}
	}
}

// TestScriptBehindForwardAuth downloads through a proxy that shows the gate no response.
func TestScriptBehindForwardAuth(t *testing.T) {
	t.Parallel()
	r := newRoom(t, webdriver.Open(t, "about:blank"), func(cfg *gate.Config) { cfg.Shop = "" })
	var withHeader atomic.Int64
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		if strings.HasPrefix(req.URL.Path, "/.gate/") || req.Method == http.MethodOptions {
			gate.ServeHTTP(w, req)
			return
		}
		check, verdict := httptest.NewRequest(http.MethodGet, "/.gate/check", nil), httptest.NewRecorder()
		check.Header = req.Header.Clone()
		check.Header.Set("X-Forwarded-Method", req.Method)
		check.Header.Set("X-Forwarded-Uri", req.RequestURI)
		gate.ServeHTTP(verdict, check)
		if verdict.Code != http.StatusOK {
			relay(w, verdict)
			return
		}
		if req.Header.Get("Ticketing-Ticket") != "" {
			withHeader.Add(1)
		}
		w.Header().Set("Access-Control-Allow-Origin", r.elsewhere)
		r.routes.ServeHTTP(w, req)
	})
	files := r.addDownloads()
	r.queued = true
	r.openStorefront(clients["fetch"])
	r.get("/static/redirect?status=302&to=" + files + "/lenient")
	r.wantResults("200")
	oneOrder(r)

	before := withHeader.Load()
	var status int
	r.Eval(fmt.Sprintf(`fetch(%q, {credentials: "include"}).then(response => response.status)`, r.url+"/private/redirect?status=200"), &status)
	if status != http.StatusOK || withHeader.Load() != before {
		t.Errorf("a read with the cookie got %d, and sent the header %d times", status, withHeader.Load()-before)
	}
}
