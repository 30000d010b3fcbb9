package optionfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file detects settings with which a server runs, but cannot take part in replication.

// conflicts are the settings that have only one usable value, as [Normalize] spells it. The agent refuses other values
// rather than override them, because somebody has set them on purpose.
var conflicts = []struct{ name, usable, effect string }{
	{"skip-grant-tables", "OFF", "leaves the server without accounts"},
	{"innodb-read-only", "OFF", "prevents all writes"},
	{"innodb-force-recovery", "OFF", "is only for rescuing damaged data"},
	{"wsrep-on", "OFF", "leaves replication to Galera"},
	{"replicate-events-marked-for-skip", "REPLICATE", "keeps acknowledged writes from the replicas"},
	{"replica-preserve-commit-order", "ON", "leaves gaps in a replica's history"},
	{"slave-preserve-commit-order", "ON", "leaves gaps in a replica's history"},
	{"offline-mode", "OFF", "shuts out replicas and clients"},
}

// Conflict names the first setting that does not go with the agent's replication.
func (s Settings) Conflict() error {
	for _, c := range conflicts {
		if value, isSet := s[c.name]; isSet && Normalize(value) != c.usable {
			return fmt.Errorf("%s=%s %s: remove that setting", c.name, value, c.effect)
		}
	}
	return nil
}

// Link is how the other instances connect to a server.
type Link struct{ Host, Port string }

// LinkVariables are what [Settings.LinkBlocker] reads.
var LinkVariables = []string{"skip_networking", "port", "bind_address"}

// LinkBlocker names the setting that keeps the other instances from connecting.
func (s Settings) LinkBlocker(l Link) error {
	port := s["port"]
	switch {
	case Normalize(s["skip-networking"]) == "ON":
		return errors.New("skip-networking prevents replication: remove that setting on all nodes")
	case cmp.Or(port, "0") != "0" && port != l.Port: // with port 0 or none, the server picks its default
		return fmt.Errorf("the server has port=%s, but replication_port is %s: make them the same", port, l.Port)
	case isLocalOnly(s["bind-address"]) && !isLocalOnly(l.Host):
		return fmt.Errorf("bind-address=%s shuts out the other nodes: set bind-address=0.0.0.0", s["bind-address"])
	}
	return nil
}

// isLocalOnly reports whether a list of addresses has nothing but localhost.
func isLocalOnly(addresses string) bool {
	for address := range strings.SplitSeq(addresses, ",") {
		if !slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, strings.TrimSpace(address)) {
			return false
		}
	}
	return true
}

// OnlySets reports whether a value of init_connect does no more than set variables, which any account may do.
func OnlySets(statements string) bool {
	for statement := range strings.SplitSeq(statements, ";") {
		if words := strings.Fields(statement); len(words) > 0 && !strings.EqualFold(words[0], "SET") {
			return false
		}
	}
	return true
}
