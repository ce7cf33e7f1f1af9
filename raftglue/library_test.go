package raftglue

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// commitPath matches the functions of hashicorp/raft that store, send, count, commit or apply entries, make snapshots, or change or
// report the term or the quorum.
var commitPath = regexp.MustCompile(`\b(StoreLogs?|match|matchIndexes|newCommitment|updateLastAppended|setCommitIndex|setCurrentTerm|` +
	`setConfiguration|(get|set)LatestConfiguration|latestConfiguration|dispatchLogs|fsmMutateCh|snapshots\.Create|` +
	`req\.(PrevLogEntry|Entries))\b|\btrans\.(AppendEntries|InstallSnapshot)`)

// reviewed has a digest of each such function, as it was when "The leader's sync" in DESIGN.md was last checked against it.
var reviewed = map[string]string{
	"api.go BootstrapCluster":              "6c31987a",
	"api.go GetConfiguration":              "0efb5a8f",
	"api.go NewRaft":                       "5885120b",
	"api.go Stats":                         "a656171f",
	"api.go restoreSnapshot":               "9f7efe2d",
	"commitment.go match":                  "c6426954",
	"commitment.go newCommitment":          "1d55335d",
	"commitment.go recalculate":            "82741996",
	"commitment.go setConfiguration":       "7421c8c3",
	"fsm.go runFSM":                        "1e079954",
	"inmem_store.go StoreLog":              "77faead1",
	"log_cache.go StoreLog":                "c60ea5b3",
	"log_cache.go StoreLogs":               "1aea22a9",
	"net_transport.go handleCommand":       "1be5070b",
	"raft.go appendConfigurationEntry":     "796463d8",
	"raft.go appendEntries":                "fef00857",
	"raft.go dispatchLogs":                 "9b4f257e",
	"raft.go electSelf":                    "a7029eae",
	"raft.go getLatestConfiguration":       "2bd46927",
	"raft.go installSnapshot":              "5e03146f",
	"raft.go leaderLoop":                   "16b213e6",
	"raft.go liveBootstrap":                "3add3695",
	"raft.go processConfigurationLogEntry": "65b7d6c5",
	"raft.go processLogs":                  "07e0bb02",
	"raft.go requestVote":                  "73ed3a20",
	"raft.go restoreUserSnapshot":          "51f7ece3",
	"raft.go runCandidate":                 "4ae08683",
	"raft.go runLeader":                    "b99695b6",
	"raft.go setCurrentTerm":               "b2896e12",
	"raft.go setLatestConfiguration":       "2f5e71ff",
	"raft.go setupLeaderState":             "abdbb069",
	"replication.go heartbeat":             "5d752add",
	"replication.go pipelineDecode":        "98f771e4",
	"replication.go pipelineReplicate":     "5c28247d",
	"replication.go pipelineSend":          "64db7b80",
	"replication.go replicateTo":           "0398e445",
	"replication.go sendLatestSnapshot":    "5d503b7a",
	"replication.go setNewLogs":            "edba18ac",
	"replication.go setPreviousLog":        "254cf5c0",
	"replication.go updateLastAppended":    "7d7d37d9",
	"snapshot.go takeSnapshot":             "b8b24cce",
}

func TestTheLibraryStillCommitsAsReviewed(t *testing.T) {
	found := commitPathDigests(t)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if found[name] != reviewed[name] {
			t.Errorf("new or changed: %q: %q,", name, found[name])
		}
	}
	for name := range reviewed {
		if found[name] == "" {
			t.Errorf("gone: %s", name)
		}
	}
	if t.Failed() {
		t.Log(`check "The leader's sync" in DESIGN.md against these functions of hashicorp/raft, then update the digests`)
	}
}

// commitPathDigests hashes the library's functions that match commitPath, without their comments.
func commitPathDigests(t *testing.T) map[string]string {
	out, err := exec.Command("go", "list", "-f", `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`, "github.com/hashicorp/raft").Output()
	if err != nil {
		t.Fatalf("locating hashicorp/raft: %v", err)
	}
	digests := map[string]string{}
	for path := range strings.SplitSeq(strings.TrimSpace(string(out)), "\n") {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if !ok || strings.HasPrefix(filepath.Base(path), "testing") {
				continue
			}
			var text strings.Builder
			if err := printer.Fprint(&text, files, function.Body); err != nil {
				t.Fatal(err)
			}
			if commitPath.MatchString(text.String()) {
				sum := sha256.Sum256([]byte(strings.Join(strings.Fields(text.String()), "")))
				digests[filepath.Base(path)+" "+function.Name.Name] += fmt.Sprintf("%x", sum[:4])
			}
		}
	}
	return digests
}
