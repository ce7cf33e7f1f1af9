package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
)

// given is one value with the place that it came from.
type given struct {
	value string
	from  string // the setting as the user wrote it there; empty: not given
}

func (g given) label(name string) string {
	if g.from == "" {
		return name
	}
	return g.from
}

// sources are the command line, the environment and the file, put together: one value a setting.
type sources struct {
	action   Action
	values   map[string]given // by the setting's name
	warnings []string
	home     string // what ~ expands to

	environ    map[string]string
	prefixedBy string // a variable that has namePrefix; empty: none has
	hasConfig  bool   // --config is given

	startedAsUpstream bool // by socket_bind and server_port

	// operators is TICKETING_ADMIN_TOKEN, which shells have for `ticketing`: it counts where nothing else gives an admin token.
	operators *given
}

// fileError is a file that cannot be read.
type fileError struct {
	setting string
	err     error
}

func (e *fileError) Error() string { return e.setting + ": " + e.err.Error() }
func (e *fileError) Unwrap() error { return e.err }

func rowByName(name string) *row {
	for i := range table {
		if table[i].name == name {
			return &table[i]
		}
	}
	return nil
}

func gather(args, environ []string) (*sources, error) {
	src := &sources{values: make(map[string]given)}
	flags, config, err := src.readFlags(args)
	if err != nil || src.action == ShowHelp || src.action == ShowVersion {
		return src, err
	}
	env, upstream, err := src.readEnvironment(environ)
	if err != nil {
		return nil, err
	}
	src.hasConfig = config != ""
	if src.hasConfig {
		file, upstreamInFile, err := readConfig(input.Path(config))
		if err != nil {
			return nil, err
		}
		maps.Copy(src.values, file)
		for name, g := range upstreamInFile {
			if _, ok := upstream[name]; !ok {
				upstream[name] = g
			}
		}
	}
	overruled := make(map[string]given)
	for name, g := range env {
		if old, ok := src.values[name]; ok && old.value != g.value {
			overruled[name] = g
		}
	}
	if len(overruled) > 0 { // a shell in which the cluster's commands ran has such names
		src.warnings = append(src.warnings, "the environment overrides the configuration file: "+strings.Join(froms(overruled), ", "))
	}
	maps.Copy(src.values, env)
	maps.Copy(src.values, flags)
	if err := src.refuseUnprefixed(env, flags); err != nil {
		return nil, err
	}
	_, hasToken := src.values["ADMIN_TOKEN"]
	_, hasFile := src.values["ADMIN_TOKEN_FILE"]
	if !hasToken && !hasFile {
		src.adoptAdminToken(environ)
	}
	if err := cmp.Or(src.normalize(src.values), src.normalize(upstream)); err != nil {
		return nil, err
	}
	if err := src.adoptUpstream(upstream); err != nil {
		return nil, err
	}
	if err := src.checkIgnored(); err != nil {
		return nil, err
	}
	return src, nil
}

// adoptAdminToken takes the admin token that systemd hands over, else that of the operators.
func (src *sources) adoptAdminToken(environ []string) {
	for _, e := range environ {
		dir, ok := strings.CutPrefix(e, "CREDENTIALS_DIRECTORY=")
		if !ok || dir == "" {
			continue
		}
		path := filepath.Join(dir, "admin-token")
		if _, err := os.Stat(path); err == nil {
			src.values["ADMIN_TOKEN_FILE"] = given{path, "CREDENTIALS_DIRECTORY"}
			return
		}
	}
	if src.operators != nil {
		src.values["ADMIN_TOKEN"] = *src.operators
	}
}

// readFlags takes --name value, --name=value and, for a setting that is true or false, --name alone; one dash is as good
// as two.
func (src *sources) readFlags(args []string) (values map[string]given, config string, err error) {
	values = make(map[string]given)
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(args[i], "=")
		name = (&row{name: canonicalName(name)}).flag()
		if !strings.HasPrefix(args[i], "-") || name == "--" {
			word, _, _ := strings.Cut(args[i], "=") // what follows may be a secret
			return nil, "", &Error{Setting: "argument", Value: word, Allowed: "only flags are allowed; " + argumentAdvice(word)}
		}
		switch name {
		case "--help", "--h":
			src.action = ShowHelp
			return nil, "", nil
		case "--version":
			src.action = ShowVersion
			return nil, "", nil
		case "--check-config":
			src.action = CheckConfig
			continue
		}
		r, err := rowOfFlag(name)
		if err != nil {
			return nil, "", err
		}
		if !hasValue && r != nil && r.boolean {
			value = "true"
			if i+1 < len(args) && isSwitch(args[i+1]) {
				i++
				value = args[i]
			}
		} else if !hasValue {
			if i++; i == len(args) || strings.HasPrefix(args[i], "--") {
				return nil, "", &Error{Setting: name, Secret: true, Allowed: "needs a value"}
			}
			value = args[i]
		}
		if r == nil {
			if config != "" && config != value {
				return nil, "", &Error{Setting: name, Value: value, Allowed: fmt.Sprintf("given twice, also as %q", config)}
			}
			config = value
			continue
		}
		if old, ok := values[r.name]; ok && old.value != value {
			return nil, "", &Error{Setting: name, Value: value, Allowed: fmt.Sprintf("given twice, also as %q", old.value)}
		}
		values[r.name] = given{value, name}
	}
	return values, config, nil
}

// rowOfFlag is the setting of a flag; nil for --config.
func rowOfFlag(name string) (*row, error) {
	if name == "--config" {
		return nil, nil
	}
	for i := range table {
		r := &table[i]
		switch {
		case r.flag() != name:
		case r.secret:
			return nil, &Error{Setting: name, Secret: true, Allowed: fmt.Sprintf("a secret has no flag; use %s in the environment or %s_FILE", r.name, r.name)}
		default:
			return r, nil
		}
	}
	return nil, &Error{Setting: name, Secret: true, Allowed: "unknown flag; " + flagAdvice(name)}
}

// namePrefix may stand before a name in the environment. Where one setting is given so, names without it are somebody else's.
const namePrefix = "TICKETING_"

// readEnvironment finds each setting under its name in upper and in lower case, and upstream's names.
func (src *sources) readEnvironment(environ []string) (values, upstream map[string]given, err error) {
	all := make(map[string]string, len(environ))
	for _, e := range environ {
		if name, value, ok := strings.Cut(e, "="); ok {
			all[name] = value
		}
	}
	src.home = all["HOME"]
	src.environ = all
	upstream = make(map[string]given)
	if values, err = readNames(all, namePrefix); err != nil {
		return nil, nil, err
	}
	if g, ok := values["ADMIN_TOKEN"]; ok {
		src.operators = &g
		delete(values, "ADMIN_TOKEN")
	}
	if len(values) == 0 {
		bare, err := readNames(all, "")
		for _, name := range upstreamNames {
			if value, ok := all[name]; ok {
				upstream[name] = given{value, name}
			}
		}
		return bare, upstream, err
	}
	src.prefixedBy = first(values)
	return values, upstream, nil
}

// readNames finds the settings whose names stand behind a prefix.
func readNames(all map[string]string, prefix string) (map[string]given, error) {
	values := make(map[string]given)
	for i := range table {
		r := &table[i]
		upperName, lowerName := prefix+r.name, strings.ToLower(prefix)+r.key()
		upper, isUpper := all[upperName]
		lower, isLower := all[lowerName]
		switch {
		case isUpper && isLower && upper != lower:
			return values, &Error{Setting: lowerName, Value: lower, Secret: r.secret, Allowed: upperName + " is the same setting with a different value; unset one of them"}
		case isUpper:
			values[r.name] = given{upper, upperName}
		case isLower:
			values[r.name] = given{lower, lowerName}
		}
	}
	return values, nil
}

// Variable reads a setting for a program that is not the daemon: with TICKETING_ before its name, else without, in upper or in
// lower case. Empty: it is not there.
func Variable(environ func(string) (string, bool), name string) string {
	for _, n := range []string{namePrefix + name, name} {
		for _, n := range []string{n, strings.ToLower(n)} {
			if v, ok := environ(n); ok {
				return normalizeVariable(name, v)
			}
		}
	}
	return ""
}

// froms are the names under which values were given, sorted.
func froms(values map[string]given) []string {
	var names []string
	for _, g := range values {
		names = append(names, g.from)
	}
	slices.Sort(names)
	return names
}

func first(values map[string]given) string { return froms(values)[0] }

// upstreamNames are the names that the upstream daemon 0.3 is started with and that are not settings of ours
// (docs/CONFIGURATION.md).
var upstreamNames = []string{
	"socket_bind", "server_port", "cluster_self", "cluster_peers", "cluster_heartbeat_ms", "cluster_election_timeout_ms", "debug_mode",
}

// adoptUpstream turns upstream's names into settings.
func (src *sources) adoptUpstream(up map[string]given) error {
	host, hasHost := up["socket_bind"]
	port, hasPort := up["server_port"]
	if hasHost != hasPort {
		one, other := host, "server_port"
		if hasPort {
			one, other = port, "socket_bind"
		}
		return &Error{Setting: one.from, Value: one.value, Allowed: "requires " + other + "; together they set LISTEN_0_3"}
	}
	if hasHost {
		g := given{net.JoinHostPort(strings.Trim(host.value, "[]"), port.value), host.from + " and " + port.from}
		if err := src.adopt("LISTEN_0_3", g); err != nil {
			return err
		}
		src.startedAsUpstream = true
		src.suppose("BIND", "")
		src.suppose("ADMIN_BIND", "")
	}
	if g, ok := up["cluster_self"]; ok {
		if err := src.adopt("ADVERTISE", g); err != nil {
			return err
		}
		if err := src.adopt("ADVERTISE_0_3", g); err != nil {
			return err
		}
	}
	if g, ok := up["cluster_peers"]; ok {
		if err := src.adopt("CLUSTER", g); err != nil {
			return err
		}
		src.suppose("FORM", "auto")
		src.suppose("DATA_DIR", "") // upstream's chaos test expects a restart of all members to free every key
	}
	if g, ok := up["cluster_election_timeout_ms"]; ok {
		if err := src.adoptElection(g); err != nil {
			return err
		}
	}
	if _, ok := up["cluster_heartbeat_ms"]; ok {
		src.warnings = append(src.warnings, "cluster_heartbeat_ms is ignored: the heartbeat interval is derived from ELECTION_MS")
	}
	return src.adoptDebugMode(up)
}

// electionShare is how many of our election timeouts go into upstream's. Upstream has detected a dead leader when its
// timeout is over, and its chaos test allows an outage of twice that. Raft here needs up to three of ours: a follower's timer
// runs for one to two, is looked at only when it ends, and no pre-vote is given before that. One lost vote adds up to two.
const electionShare = 4

// adoptElection turns upstream's promise, a bound on detection, into Raft's timeout. Where ELECTION_MS is given too it
// counts as it stands, and must agree as written.
func (src *sources) adoptElection(g given) error {
	_, own := src.values["ELECTION_MS"]
	if err := src.adopt("ELECTION_MS", g); err != nil || own {
		return err
	}
	timeout, ok := input.Duration(g.value, time.Millisecond)
	bound := int(timeout.Milliseconds())
	if !ok || bound < minElectionMs || bound > maxElectionMs {
		return nil // refused with the table's words
	}
	share := max(bound/electionShare, minElectionMs)
	src.values["ELECTION_MS"] = given{strconv.Itoa(share), g.from}
	src.warnings = append(src.warnings, fmt.Sprintf("cluster_election_timeout_ms=%d is a bound on leader failure detection, so ELECTION_MS is %d", bound, share))
	return nil
}

func (src *sources) adoptDebugMode(up map[string]given) error {
	g, ok := up["debug_mode"]
	if !ok || g.value == "" {
		return nil
	}
	on, err := input.Bool(g.value)
	if err != nil {
		return &Error{Setting: g.from, Value: g.value, Allowed: "must be 0 or 1"}
	}
	if !on {
		return nil
	}
	err = src.adopt("LOG_LEVEL", given{"debug", g.from})
	if e := (*Error)(nil); errors.As(err, &e) {
		e.Value = g.value
	}
	return err
}

// adopt takes a value that was given under another name. The setting's own name, wherever it was given, must agree.
func (src *sources) adopt(name string, g given) error {
	if own, ok := src.values[name]; ok && own.value != g.value {
		return &Error{Setting: g.from, Value: g.value, Allowed: fmt.Sprintf("is an alias of %s, which %s sets to %q; remove one of them", name, own.label(name), own.value)}
	}
	src.values[name] = g
	return nil
}

// suppose sets what follows from another setting, unless it was given.
func (src *sources) suppose(name, value string) {
	if _, ok := src.values[name]; !ok {
		src.values[name] = given{value: value}
	}
}

// looksLikeName says whether a word may be the name of a setting that was misspelt.
func looksLikeName(word string) bool {
	const most = 40 // bytes; the longest name has fewer
	lower := strings.ToLower(word)
	return len(word) <= most && (word == lower || word == strings.ToUpper(word)) && strings.Trim(lower, "abcdefghijklmnopqrstuvwxyz_0123") == ""
}
