package recovery

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// newSources creates one source of each kind in the working directory.
func newSources(t *testing.T) {
	newGate(t)
	newTokenFile(t)
	must(t, backUp(t.Context(), "data", "member"), os.WriteFile("member.tgz", streamOf(t, "data"), 0o600))
	const script = `mkdir empty other volume files nodes gates mixed client
		echo text >other/notes.txt
		echo '{"flags": {"semaphore": "door"}}' >client/gate-state.json
		cp -R gate moved && cp client/gate-state.json moved
		cp -R gate shared && cp -R node/. shared
		cp -R member volume/raft
		cp member.tgz files/ticketing-20270301T090000Z-00000000.tgz
		cp -R member nodes/monday && cp -R member nodes/server
		tar czf gate.tgz gate/gate-state.json $(ls -d gate/* | grep -v gate-state.json)
		tar czf mixed/secrets.tgz gate/admin-token
		tar czf tokens.tgz tokens
		tar czf nodes.tgz nodes
		cp -R gate gate/gate-secret gates
		cp -R gate gate.tgz gate/gate-secret member mixed`
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// outcome is whether a command succeeds, and a part of what it prints.
type outcome struct {
	succeeds bool
	says     string
}

func works(says string) outcome   { return outcome{true, says} }
func refuses(says string) outcome { return outcome{false, says} }

func (o outcome) check(t *testing.T, form, said string, err error) {
	t.Helper()
	if got := fmt.Sprint(said, err); (err == nil) != o.succeeds || !strings.Contains(got, o.says) {
		t.Errorf("%s: got %q, want %+v", form, got, o)
	}
}

// TestRemoteBackupOfEachKindOfNode covers `backup --from`, whose source is no path.
func TestEachKindOfSourceWithEachForm(t *testing.T) {
	newSources(t)
	t.Setenv("PEER_TOKEN", "a-peer-token-for-these-tests")
	var (
		copied     = works("to standard output")
		shown      = works("waiters:")
		standalone = works("NEW_DIR " + standaloneFlags)
		node       = works("Start the standalone node")
		gate       = works("Start the gate")
		tokens     = works("stores no queue")
		inCluster  = works("queue in a cluster")
		serverOnly = works("only the server of a gate")
		sent       = works("age:")
		queueSent  = works("only its queue is sent")

		nameOne    = refuses("name one of them")
		nameDir    = refuses("name a new directory in place of -")
		nameMember = refuses("name a backup of one of the members")
		nameNewDir = refuses("BACKUP NEW_DIR")
		nameSource = refuses(sourceAdvice)
		useCp      = refuses("with cp")
		unpack     = refuses("unpack")
	)
	for source, want := range map[string]struct{ toDir, toStream, inspect, newDir, toPeer outcome }{
		"member":          {works("--to PEER"), copied, shown, node, sent},
		"node":            {standalone, copied, shown, node, sent},
		"volume":          {standalone, copied, shown, node, sent},
		"tokens":          {standalone, copied, tokens, node, nameNewDir},
		"gate":            {works("--grace 0"), nameDir, shown, gate, queueSent},
		"gate/server":     {serverOnly, serverOnly, shown, serverOnly, sent},
		"client":          {inCluster, nameDir, inCluster, gate, nameMember},
		"moved":           {inCluster, nameDir, inCluster, gate, nameMember},
		"shared":          {standalone, works("lacks the gate"), works(sharedNote), gate, sent},
		"member.tgz":      {useCp, copied, shown, node, sent},
		"tokens.tgz":      {useCp, copied, tokens, node, nameNewDir},
		"gate.tgz":        {useCp, copied, shown, gate, queueSent},
		"nodes.tgz":       {useCp, copied, unpack, unpack, unpack},
		"files":           {nameOne, copied, works("files/ticketing-"), nameOne, sent},
		"nodes":           {nameOne, copied, works("nodes/monday\nnodes/server\n"), nameOne, sent},
		"gates":           {nameOne, nameOne, works("gates/gate\n"), nameOne, nameOne},
		"mixed":           {nameOne, works("mixed/member"), works("gate.tgz\nmixed/member\n"), nameOne, works("mixed/member")},
		"other/notes.txt": {useCp, unpack, unpack, unpack, unpack},
		"other":           {nameSource, nameSource, nameSource, nameSource, nameSource},
		"empty":           {nameSource, nameSource, nameSource, nameSource, nameSource},
		"missing":         {nameSource, nameSource, nameSource, nameSource, nameSource},
	} {
		t.Run(source, func(t *testing.T) {
			scratch := t.TempDir()
			var report, warnings, stream bytes.Buffer
			err := Backup(t.Context(), []string{source, scratch + "/copy"}, &report, &report)
			want.toDir.check(t, "backup to a directory", report.String(), err)
			if err == nil {
				mustRecover(t, "--strict "+scratch+"/copy")
			}

			err = Backup(t.Context(), []string{source, "-"}, &stream, &warnings)
			want.toStream.check(t, "backup to a stream", warnings.String(), err)
			if err == nil && want.inspect.succeeds {
				must(t, os.WriteFile(scratch+"/file", stream.Bytes(), 0o600))
				mustRecover(t, "--strict "+scratch+"/file")
			}
			if err != nil && stream.Len() > 0 {
				t.Errorf("a refused backup wrote %d bytes", stream.Len())
			}

			said, err := recoverWith(source)
			want.inspect.check(t, "recover", said, err)
			said, err = recoverWith(source + " " + scratch + "/new" + terms)
			want.newDir.check(t, "recover to a directory", said, err)
			said, err = recoverToClosingPeer(t, source)
			want.toPeer.check(t, "recover --to", said, err)
		})
	}
}

// recoverToClosingPeer succeeds if the command gets as far as calling the member. The tests of
// the manual send states to real ones.
func recoverToClosingPeer(t *testing.T, source string) (said string, err error) {
	peer := httptest.NewUnstartedServer(nil)
	peer.Config.ConnState = func(conn net.Conn, _ http.ConnState) { _ = conn.Close() }
	peer.Start()
	defer peer.Close()
	address := peer.Listener.Addr().String()
	said, err = recoverWith(source + " --wait 0 --to " + address)
	if err != nil && strings.HasPrefix(err.Error(), address) {
		return said, nil
	}
	return said, err
}
