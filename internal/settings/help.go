package settings

import (
	"fmt"
	"strings"
)

// headings are the groups of settings in --help, by the first row of each. A group runs to the next one in the table.
var headings = map[string]string{
	"BIND":            "Client listeners",
	"CLIENT_TOKENS":   "Client authentication and TLS",
	"MAX_CONNECTIONS": "Limits",
	"FIRST_TOKEN":     "Storage and restarts",
	"ELECTION_MS":     "Cluster",
	"ADMIN_BIND":      "Administration and audit log",
	"EXTENSIONS":      "Protocol and performance",
	"LOG_LEVEL":       "Logging",
}

// Help is the text of --help: every setting with its default and what is allowed.
func Help() string {
	var b strings.Builder
	b.WriteString(`ticketingd serves distributed locks with fencing tokens, and the queues and reservations of a sale.
Without settings, it runs a standalone node on 127.0.0.1:5225. For a waiting room, see ticketing gate --help.

Examples:
  A standalone node, with the HTTP API on port 5290 and the dashboard on http://127.0.0.1:5280/:
    ticketingd --http-bind 127.0.0.1:5290

  A cluster of three on one host, for a trial. Start each node in its own terminal, then bootstrap the cluster once:
    ticketingd --bind 127.0.0.1:5225 --cluster 127.0.0.1:5225,127.0.0.1:5226,127.0.0.1:5227
    ticketingd --bind 127.0.0.1:5226 --cluster 127.0.0.1:5225,127.0.0.1:5226,127.0.0.1:5227
    ticketingd --bind 127.0.0.1:5227 --cluster 127.0.0.1:5225,127.0.0.1:5226,127.0.0.1:5227
    ticketing init --peer 127.0.0.1:6225

Usage: ticketingd [--NAME VALUE ...]
       ticketingd backup DIR DEST                copy and verify a data directory; see backup --help
       ticketingd backup --from HOST:PORT DEST   the same over the network
       ticketingd recover BACKUP --to PEER       restore a cluster; see recover --help
       ticketingd recover BACKUP [NEW_DIR]       inspect a backup, or restore a standalone node or a gate

  --config FILE    read settings from FILE, one "key = value" per line
  --check-config   validate the settings, files and data directory, print each value, and exit
  --version        print the version and exit
  --help           print this help and exit

Flags override the environment, which overrides the file. Environment variables use the names below, in upper or lower
case, either all with the prefix TICKETING_ or all without. Secrets have no flags.
`)
	for i := range table {
		r := &table[i]
		if heading := headings[r.name]; heading != "" {
			fmt.Fprintf(&b, "\n%s:\n", heading)
		}
		head := r.flag()
		if r.secret {
			head = "(no flag)"
		}
		fmt.Fprintf(&b, "  %-21s %s\n      %s\n      default: %s; allowed: %s\n", r.name, head,
			plain(r.help), plain(r.defaultText()), plain(r.allowed))
	}
	b.WriteString("\nAlso accepted, for compatibility with the upstream 0.3 daemon: " + strings.Join(upstreamNames, ", ") + ".\n")
	return b.String()
}

// plain takes the marks of Markdown out.
func plain(s string) string { return strings.ReplaceAll(s, "`", "") }
