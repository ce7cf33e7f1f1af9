package client

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// hosts are the servers of testdata/topologies.txt. Each grants its position here, from 1, as the token.
var hosts = []string{"a", "b", "c", "d", "e", "f", "lb"}

func TestTopologies(t *testing.T) {
	table, err := os.ReadFile("testdata/topologies.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range strings.Split(strings.TrimSpace(string(table)), "\n\n")[1:] {
		steps := strings.Split(text, "\n\t")
		t.Run(steps[0], func(t *testing.T) { playRow(t, steps[1:]) })
	}
}

func playRow(t *testing.T, steps []string) {
	opening := slices.IndexFunc(steps, func(step string) bool { return strings.HasPrefix(step, "list ") })
	script := "on connect always: cut\n"
	for _, step := range steps[:opening] {
		script += serverScript(strings.Fields(step))
	}
	listed := strings.Fields(steps[opening])[1:]
	unlisted := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return slices.Contains(listed, host) })
	stageIt(t, addresses(listed, ",")+"+"+addresses(unlisted, ","), script, false, func(s *stage) {
		r := &row{stage: s}
		for _, step := range steps[opening+1:] {
			s.Log(step)
			synctest.Wait()
			r.play(strings.Fields(step))
		}
	})
}

func addresses(hosts []string, separator string) string {
	return strings.Join(hosts, ":1"+separator) + ":1"
}

// serverScript translates a step that changes servers.
func serverScript(words []string) (script string) {
	verb, args := words[1], words[2:]
	for server := range strings.SplitSeq(words[0], ",") {
		host, name, _ := strings.Cut(server, "=")
		name = cmp.Or(name, host)
		grant := fmt.Sprint("on join always: granted token=", slices.Index(hosts, host)+1)
		var lines []string
		switch verb {
		case "leads":
			hello := fmt.Sprintf(`hello sequence=%s key=%s:1; raw "P%s\n"`, args[0], name, addresses(args[1:], " "))
			lines = []string{grant, hello, "now " + hello}
		case "follows":
			hello := fmt.Sprintf("hello sequence=%s flags=0 key=%s:1", args[0], name)
			lines = []string{"on join always: error no_leader; cut", hello, "now " + hello}
			if len(args) > 1 {
				leader := args[1] + ":1"
				lines[0] = "on join always: moved " + leader + "; cut"
				lines = append(lines, "on login always: notice "+leader, "now notice "+leader)
			}
		case "stands-alone":
			lines = []string{grant, "hello flags=3 sequence=" + args[0]}
		case "omits-hello":
			lines = []string{strings.Replace(grant, "join", "acquire", 1), "places off"}
		case "stops":
			lines = []string{"on connect always: cut", "now cut"}
		default:
			panic("unknown step: " + verb)
		}
		for _, line := range append([]string{"forget"}, lines...) {
			script += host + ":1> " + line + "\n"
		}
	}
	return script
}

// row is the client's side of one row.
type row struct {
	*stage
	call    <-chan outcome // the acquire that is not served yet
	tickets []*Ticket
}

func (r *row) play(words []string) {
	switch args := words[1:]; words[0] {
	case "pass":
		r.pass(r.seconds(args[0]))
	case "served":
		r.expectGrant(args[0], r.await(args[1]))
	case "unserved":
		r.expectGrant("nobody", r.await(args[0]))
	case "undialed":
		for _, host := range args {
			if dials := r.saw(host+":1", "connect"); len(dials) > 0 {
				r.Fatalf("%s was dialed %d times", host, len(dials))
			}
		}
	case "first":
		err := r.tickets[0].Context().Err()
		if lost := err != nil; lost != (args[0] == "lost") {
			r.Fatalf("the context of the first ticket has the error %v", err)
		}
	case "warned":
		r.expectWarnings(args)
	default:
		for line := range strings.Lines(serverScript(words)) {
			r.do(line)
		}
	}
}

func (r *row) seconds(text string) time.Duration {
	d, err := time.ParseDuration(text + "s")
	r.is(err)
	return d
}

// await returns the host that grants an acquire within the limit, or "nobody".
func (r *row) await(limit string) string {
	if r.call == nil {
		r.call = r.start(background, fmt.Sprint("key-", len(r.tickets)), Wait(time.Minute), Lease(4*time.Minute))
	}
	select {
	case o := <-r.call:
		r.is(o.err)
		r.call = nil
		r.tickets = append(r.tickets, o.ticket)
		return hosts[o.ticket.Token()-1]
	case <-time.After(r.seconds(limit) + time.Nanosecond):
		return "nobody"
	}
}

func (r *row) expectGrant(want, got string) {
	if got != want {
		r.Fatalf("served by %s, want %s", got, want)
	}
}

func (r *row) expectWarnings(want []string) {
	var got []string
	for line := range strings.Lines(r.logged()) {
		if strings.Contains(line, "now leads to another cluster") {
			got = append(got, "another")
		}
		if strings.Contains(line, outdated) {
			got = append(got, "outdated")
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		r.Fatalf("warnings %q, want %q", got, want)
	}
}
