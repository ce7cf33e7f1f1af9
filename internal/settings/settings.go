// Package settings reads what the operator wants: flags, environment and configuration file, and the files that these name.
// It decides what a setting is called, what it may be and what follows from it, keeps secrets from every printer, and reads
// tokens and certificates again while the server runs. It refuses to know what a setting is used for. Load is called once,
// before anything else runs; Certificates are safe for concurrent use.
package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Exit codes of the daemon. 0 is an end by a signal.
const (
	ExitFailure = 1 // port in use, unreadable file, anything that is not a setting
	ExitSetting = 2 // a bad setting
)

// Action is what the command line asks for.
type Action uint8

const (
	Serve       Action = iota // start the daemon
	ShowHelp                  // print Help and end
	ShowVersion               // print Version and end
	CheckConfig               // say whether the settings are good and end; nothing is started
)

// Settings are all settings of the daemon, checked and with their defaults filled in. They hold secrets only as Secret,
// so that printing or logging Settings gives none away. They are not changed after Load.
type Settings struct {
	Action Action

	// Client listeners, host:port; empty: off. At least one is on. Port 0 is chosen by Claim.
	Bind, ListenV3, Listen03, Listen01 string
	// What M and L tell on each text wire; empty where that listener is off. With port 0 the port is still 0.
	Advertise, Advertise03, Advertise01 string

	// Clients are those of CLIENT_TOKENS and CLIENT_TOKENS_FILE together, none twice; empty: an open server.
	// RereadTokens reads the file again.
	Clients          []Client
	ClientTokensFile string
	namedTokens      []Client // those of CLIENT_TOKENS alone
	tokenFiles       stamp    // of all token files, taken before Load reads them
	AllowOpen        bool

	TLSCert, TLSKey string // PEM files; both or none
	TLSMinVersion   uint16 // tls.VersionTLS12 or tls.VersionTLS13; for clients and peers

	MaxConnections  int // 1..8192
	MaxWaiters      int // 1..16384, of one key
	MaxTotalWaiters int // 1..65536
	MaxKeys         int // 1..16777216; in a cluster at least 65536
	FirstToken      uint64
	AutoToken       bool          // FIRST_TOKEN is auto, so FirstToken does not count
	FirstTokenUnset bool          // a new counter starts from the clock, and a stored one continues
	Grace           time.Duration // counts only if GraceSet; else see GUARANTEES.md
	GraceSet        bool
	DataDir         string // empty: all state is in memory
	DataDirUnset    bool   // DataDir is the default one
	PersistAll      bool   // a standalone node keeps all state in DataDir, not only its token floor

	// AwaitsGate says that AwaitGateVariable is set.
	AwaitsGate bool

	// OwnsProcess lets the server adjust GOMAXPROCS while it runs. Leave it false when embedding the server.
	OwnsProcess bool

	// MaxResumableWaiters is the separate budget of resumable acquires. 0: MaxWaiters and MaxTotalWaiters apply to them too.
	MaxResumableWaiters int

	HTTPBind            string // empty: off
	HTTPStandard        bool   // HTTP_DIRECT=off
	MaxReservations     int
	MaxReservationLease time.Duration

	Election       time.Duration // Raft's heartbeat and election timeouts
	electionUnset  bool          // Load found no ELECTION_MS
	NodeName       string
	Cluster        []string // client addresses of all members in slot order; nil: single mode
	Slot           int      // place of Advertise in Cluster; -1 in single mode
	PeerPortOffset int
	PeerBind       string // empty in single mode
	FormAuto       bool   // FORM=auto
	PeerToken      Secret // zero: none
	PeerTokenFile  string

	PeerTLSCert, PeerTLSKey, PeerTLSCA string // PEM files; mutual with a CA

	AdminBind      string // empty: off
	AdminToken     Secret // zero: the admin listener changes nothing
	AdminTokenFile string
	AuditDir       string        // empty: no audit
	AuditKeep      time.Duration // of files after their last event; 0: for ever
	AuditMaxBytes  int64         // of all files; 0: no limit
	StuckAfter     time.Duration // how long a key that is waited for may be held before the dashboard calls it stuck
	Extensions     bool          // on wire 1, beyond PROTOCOL.md
	EventLoops     int           // 0: chosen from the number of cores, two at most
	BusyPoll       bool          // see eventloop.Config
	LogLevel       slog.Level
	LogJSON        bool

	MetricsToken     Secret // zero: other hosts need AdminToken for the metrics
	MetricsTokenFile string

	// Report is what CheckConfig prints: a line for each setting, with its value unless it is a secret, and where that came
	// from. nil with any other action.
	Report []string
}

// Clustered says whether the node is one of a cluster.
func (s *Settings) Clustered() bool { return len(s.Cluster) > 0 }

// Listener is one client listener.
type Listener struct {
	Setting string // the setting that names it
	Wire    string // as codec.Wire.Name: 1, 3, 0.3, 0.1
	Addr    string // host:port
}

// AllListeners returns the client listeners, BIND first; those that are off have no Addr.
func (s *Settings) AllListeners() []Listener {
	return []Listener{
		{"BIND", "1", s.Bind},
		{"LISTEN_V3", "3", s.ListenV3},
		{"LISTEN_0_3", "0.3", s.Listen03},
		{"LISTEN_0_1", "0.1", s.Listen01},
	}
}

// Listeners returns the client listeners that are on, BIND first.
func (s *Settings) Listeners() []Listener {
	return slices.DeleteFunc(s.AllListeners(), func(l Listener) bool { return l.Addr == "" })
}

// Error is a setting that stops the start: one line that names it, its value unless it is a secret, and what is
// allowed.
type Error struct {
	Setting string // as the user wrote it: MAX_KEYS, --max-keys, max_keys in FILE
	Value   string // as given; not kept for a secret
	Secret  bool
	Allowed string
}

// maxShownValue bounds how much of a bad value an error repeats, in bytes.
const maxShownValue = 120

// Error is the line that the user reads.
func (e *Error) Error() string {
	if e.Secret {
		return e.Setting + ": " + e.Allowed
	}
	v := e.Value
	if len(v) > maxShownValue {
		v = v[:maxShownValue] + "…"
	}
	if strings.Contains(e.Setting, " ") { // includes a file and line
		return fmt.Sprintf("%s (%q): %s", e.Setting, v, e.Allowed)
	}
	return fmt.Sprintf("%s=%q: %s", e.Setting, v, e.Allowed)
}

// ExitCode is the daemon's exit code for an error of Load or Run; 0 for nil.
func ExitCode(err error) int {
	var bad *Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &bad):
		return ExitSetting
	}
	return ExitFailure
}

// LeaderLease is how long a leader may rely on an acknowledgment. It must not outlast any member's election timeout.
func (s *Settings) LeaderLease() time.Duration {
	if s.electionUnset && s.Election == defaultElectionMs*time.Millisecond {
		return defaultLeaseMs * time.Millisecond
	}
	return s.Election
}

// Load reads the settings: flags over environment over the file of --config. args are the command line without the
// program's name, environ is as os.Environ gives it. Token files and TLS files are read too, so that what Load accepts can
// start. The warnings are for the log, one line each. The error is a *Error, or that of a file that cannot be read;
// ExitCode tells them apart. With ShowHelp or ShowVersion nothing else is looked at.
func Load(args []string, environ []string) (Settings, []string, error) {
	s := Settings{Slot: -1, TLSMinVersion: tls.VersionTLS13}
	src, err := gather(args, environ)
	if err != nil {
		return Settings{}, nil, err
	}
	s.Action = src.action
	if s.Action == ShowHelp || s.Action == ShowVersion {
		return s, nil, nil
	}
	for i := range table {
		row := &table[i]
		g, ok := src.values[row.name]
		value := row.start
		if ok {
			value = g.value
		}
		if value == "" && row.start == "" && !row.emptyCounts {
			continue // as if it were not given; where there is a default, an empty value is malformed
		}
		if err := row.set(&s, value); err != nil {
			return Settings{}, nil, row.bad(g, err)
		}
	}
	_, electionSet := src.values["ELECTION_MS"]
	s.electionUnset = !electionSet
	s.FirstTokenUnset = src.values["FIRST_TOKEN"].from == ""
	s.AwaitsGate = src.environ[AwaitGateVariable] != ""
	s.tokenFiles = s.statTokenFiles()
	c := checker{s: &s, src: src, warnings: src.warnings}
	if err := c.run(); err != nil {
		return Settings{}, nil, err
	}
	if s.Action == CheckConfig {
		s.Report = report(&s, src)
	}
	return s, c.warnings, nil
}

// AwaitGateVariable is no setting for users. With it, a gate tells its own server to admit nobody until
// the gate has changed the door. It is not a flag, because an older server would refuse that.
const AwaitGateVariable = "GATE_CHANGES_DOOR"
