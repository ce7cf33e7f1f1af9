package settings

import (
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

// synonyms has the names that people try for a setting. They precede similar spellings, which would
// turn PORT into FORM.
var synonyms = map[string][]string{
	"BIND":       {"PORT", "P", "HOST", "LISTEN", "ADDR", "ADDRESS", "CLIENT_PORT"},
	"HTTP_BIND":  {"HTTP", "HTTP_PORT", "HTTP_ADDR", "API_PORT"},
	"ADMIN_BIND": {"ADMIN", "ADMIN_PORT", "ADMIN_ADDR", "METRICS", "METRICS_PORT", "DASHBOARD", "DASHBOARD_PORT"},
	"PEER_BIND":  {"PEER_PORT", "PEER_ADDR", "RAFT_PORT", "RAFT_ADDR"},
	"CLUSTER":    {"PEER", "PEERS", "JOIN", "MEMBERS", "NODES", "SERVERS", "INITIAL_CLUSTER"},
	"DATA_DIR":   {"DATA", "DIR", "DB", "STORAGE"},
	"NODE_NAME":  {"NAME", "ID", "NODE_ID"},
	"TLS_CERT":   {"TLS", "CERT", "CERT_FILE"},
	"LOG_LEVEL":  {"DEBUG", "VERBOSE"},
}

// meantSetting returns the setting of which name is a synonym, or nil.
func meantSetting(name string) *row {
	for setting, names := range synonyms {
		if slices.Contains(names, name) {
			return rowByName(setting)
		}
	}
	return nil
}

// flagAdvice names the flag that was probably meant by an unknown one.
func flagAdvice(flag string) string {
	name := canonicalName(flag)
	if r := meantSetting(name); r != nil {
		return "did you mean " + r.flag() + "? It takes " + plain(r.allowed)
	}
	if similar := input.Suggest(name, append(settingNames(), "CONFIG", "CHECK_CONFIG", "VERSION", "HELP")); similar != "" {
		return "did you mean " + (&row{name: similar}).flag() + "?"
	}
	return "see --help"
}

// argumentAdvice says what to do instead of passing word, which is no flag.
func argumentAdvice(word string) string {
	switch word {
	case "help", "version", "check-config":
		return "did you mean --" + word + "?"
	case "start", "run", "serve", "server":
		return "the server starts without a command"
	case "backup", "recover":
		return word + " must be the first argument"
	case "restore":
		return "did you mean ticketingd recover?"
	case "init", "status", "members", "grace", "lock", "acquire", "release", "keys", "key", "top", "watch", "audit",
		"semaphore", "reservation", "gate", "drill", "bench":
		return "did you mean ticketing " + word + ", without the d?"
	}
	if strings.HasSuffix(word, ".conf") {
		return "did you mean --config FILE?"
	}
	return "see --help"
}
