package settings

import (
	"fmt"
	"net"
	"strings"
)

// report tells what has become of the settings, a line each: name, value, where it came from. Defaults that follow from other
// settings are told as they are now.
func report(s *Settings, src *sources) []string {
	follows := map[string]string{
		"ADVERTISE": s.Advertise, "ADVERTISE_0_3": s.Advertise03, "ADVERTISE_0_1": s.Advertise01, "NODE_NAME": s.NodeName,
		"PEER_BIND": s.PeerBind, "ADMIN_BIND": s.AdminBind, "CLUSTER": strings.Join(s.Cluster, ","),
		"MAX_KEYS": fmt.Sprint(s.MaxKeys), "DATA_DIR": s.DataDir, "PERSIST": "tokens",
	}
	if s.PersistAll || (s.Clustered() && s.DataDir != "") {
		follows["PERSIST"] = "all"
	}
	follows["MAX_RESUMABLE_WAITERS"] = "as MAX_WAITERS and MAX_TOTAL_WAITERS"
	if s.MaxResumableWaiters > 0 {
		follows["MAX_RESUMABLE_WAITERS"] = fmt.Sprint(s.MaxResumableWaiters)
	}
	if !s.GraceSet && (s.DataDir == "" || s.Clustered()) {
		follows["GRACE"] = "0"
	}
	for _, l := range s.AllListeners() {
		follows[l.Setting] = l.Addr
	}
	var lines []string
	for i := range table {
		r := &table[i]
		g, ok := src.values[r.name]
		value, from := g.value, g.from
		if derived, any := follows[r.name]; any {
			value = derived
		} else if !ok {
			value = plain(r.defaultText())
		}
		switch {
		case ok && r.hides(value):
			value = hidden
		case value == "":
			value = "none"
		}
		if from == "" {
			from = "default"
		}
		lines = append(lines, fmt.Sprintf("%-20s %s  (%s)", r.name, value, from))
	}
	return append(lines, "", summary(s))
}

// summary is what the settings mean together, in a sentence.
func summary(s *Settings) string {
	who := fmt.Sprintf("client tokens: %d", len(s.Clients))
	if len(s.Clients) == 0 {
		who = "no client tokens (authentication is off)"
	}
	keeps := "all state in memory"
	if s.DataDir != "" {
		keeps = "state in " + s.DataDir
	}
	if !s.Clustered() {
		return "standalone node, " + keeps + ", " + who
	}
	host, _, _ := net.SplitHostPort(s.Advertise)
	return fmt.Sprintf("member %d of %d, on %s, %s, %s", s.Slot, len(s.Cluster), strings.Trim(host, "[]"), keeps, who)
}
