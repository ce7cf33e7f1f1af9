package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// defaultAdminAddress is in the container image's environment, for its health check.
const defaultAdminAddress = "127.0.0.1:5280"

// cosmetic are the settings that other programs often have too, and that change only how a node reports.
var cosmetic = []string{"LOG_LEVEL", "LOG_FORMAT", "NODE_NAME"}

// protective are the settings without which a node may repeat a grant, lose state or records, or admit more than was meant.
var protective = []string{
	"CLUSTER", "DATA_DIR", "PERSIST", "FIRST_TOKEN", "GRACE", "AUDIT_DIR",
	"CLIENT_TOKENS", "CLIENT_TOKENS_FILE", "ADMIN_TOKEN", "ADMIN_TOKEN_FILE", "PEER_TOKEN", "PEER_TOKEN_FILE",
	"TLS_CERT", "TLS_KEY", "TLS_MIN_VERSION", "PEER_TLS_CERT", "PEER_TLS_KEY", "PEER_TLS_CA",
}

// refuseUnprefixed fails if the prefix of one variable would disable another. A variable of another program is
// harmless once its setting has the same value, or is given with the prefix or as a flag. The values must not be normalized yet.
func (src *sources) refuseUnprefixed(prefixed, flags map[string]given) error {
	if src.prefixedBy == "" {
		return nil
	}
	for _, variable := range slices.Sorted(maps.Keys(src.environ)) {
		setting, value := unprefixedSetting(variable), src.environ[variable]
		_, hasPrefixed := prefixed[setting]
		_, hasFlag := flags[setting]
		switch {
		case setting == "", value == "", slices.Contains(cosmetic, setting):
		case hasPrefixed, hasFlag, src.values[setting].value == value:
		case setting == "ADMIN_TOKEN" && src.operators != nil:
		case setting == "ADMIN_BIND" && value == defaultAdminAddress:
		case variable == "cluster_heartbeat_ms": // it has no effect without the prefix either
		default:
			return wouldBeIgnored(variable, fmt.Sprintf(", because %s is set; set %s%s, or use the prefix nowhere", src.prefixedBy, namePrefix, setting))
		}
	}
	return nil
}

// unprefixedSetting returns the setting that a variable gives while none has the prefix, or "".
func unprefixedSetting(variable string) string {
	upper := strings.ToUpper(variable)
	hasOneCase := variable == upper || variable == strings.ToLower(variable)
	if hasOneCase && rowByName(upper) != nil {
		return upper
	}
	return upstreamMeanings[variable]
}

// refuseMisnamed fails if the node would lack a protection that a variable was probably meant to give.
// setting is the one that the variable resembles.
func (src *sources) refuseMisnamed(variable, setting, cure string) error {
	if src.environ[variable] == "" || !slices.Contains(protective, setting) || src.isGiven(setting) {
		return nil
	}
	upper := strings.ToUpper(variable)
	if strings.HasPrefix(upper, namePrefix+"GATE") { // it is no misspelling of GRACE or DATA
		return nil
	}
	isOurs := strings.HasPrefix(upper, strings.TrimSuffix(namePrefix, "_")) || upper == setting
	// Other names may be another program's. They count only where no client or other check would notice the loss.
	isUnnoticed := setting == "CLUSTER" || (strings.HasPrefix(setting, "PEER_TLS_") && src.values["CLUSTER"].value != "")
	if !isOurs && !isUnnoticed {
		return nil
	}
	spelling := setting
	if src.prefixedBy != "" {
		spelling = namePrefix + setting
	}
	advice := fmt.Sprintf("if it is another program's, unset it, or set %s too", spelling)
	// An empty DATA_DIR means memory, and the settings with a fixed default refuse an empty value.
	if setting != "DATA_DIR" && rowByName(setting).start == "" {
		advice += ", if need be to an empty value"
	}
	return wouldBeIgnored(variable, fmt.Sprintf("%s; %s; %s", src.effectOf(setting), strings.TrimSuffix(cure, "?"), advice))
}

// isGiven reports whether any source names the setting, even with an empty value. A token and its file count as one.
func (src *sources) isGiven(setting string) bool {
	token := strings.TrimSuffix(setting, "_FILE")
	return src.values[token].from != "" || src.values[token+"_FILE"].from != ""
}

// wouldBeIgnored omits the variable's value, which may be a secret.
func wouldBeIgnored(variable, why string) error {
	return &Error{Setting: variable, Secret: true, Allowed: "would be ignored" + why}
}

// memberSettings fails for a standalone node that looks like a member whose CLUSTER is missing. Several
// of those would all grant the same key.
func (c *checker) memberSettings() error {
	if c.s.Clustered() {
		return nil
	}
	for _, name := range []string{"PEER_BIND", "FORM", "PEER_TOKEN", "PEER_TOKEN_FILE", "PEER_TLS_CERT"} {
		g := c.src.values[name]
		_, inEnvironment := c.src.environ[g.from]
		forCommands := inEnvironment && name != "PEER_BIND" && name != "FORM" // a shell has these for `ticketing init`
		switch {
		case g.from == "", g.value == "":
		case forCommands, name == "FORM" && !c.s.FormAuto:
			c.warn("%s is ignored: CLUSTER is not set", name)
		default:
			return c.bad(name, "requires CLUSTER, without which %s; set CLUSTER, or remove this setting", effects["CLUSTER"])
		}
	}
	return nil
}
