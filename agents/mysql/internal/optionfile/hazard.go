package optionfile

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// This file knows the settings with which a power failure loses acknowledged writes.

// FragileEngines do not sync a write before they acknowledge it. Aria does if the table is transactional.
var FragileEngines = []string{"MYISAM", "CSV", "ARCHIVE", "MEMORY"}

// hazard lists the unsafe values of a variable, as [Normalize] spells them, and a safe value to recommend.
type hazard struct {
	unsafe []string // nil means every value except safe
	safe   string
}

// Hazards are the variables that matter, by name.
var Hazards = map[string]hazard{
	"innodb_flush_log_at_trx_commit": {[]string{"OFF", "2"}, "1"},
	"innodb_doublewrite":             {[]string{"OFF", "DETECT_ONLY"}, "ON"},
	"innodb_flush_method":            {[]string{"NOSYNC", "LITTLESYNC"}, "O_DIRECT"},
	"default_storage_engine":         {FragileEngines, "InnoDB"},
	"enforce_storage_engine":         {FragileEngines, "InnoDB"},
	"sync_binlog":                    {nil, "1"},
}

func (h hazard) has(value string) bool {
	if h.unsafe == nil {
		return value != h.safe
	}
	return slices.Contains(h.unsafe, Normalize(value))
}

// RedoLog is the status variable that is OFF after MySQL's ALTER INSTANCE DISABLE INNODB REDO_LOG, often left over from an
// import.
const RedoLog = "innodb_redo_log_enabled"

// Accepted has the patterns in the parameter accept_nondurable: tables and settings about which the user wants no warning.
type Accepted []string

// ParseAccepted reads the parameter accept_nondurable.
func ParseAccepted(text string) (Accepted, error) {
	patterns := strings.Fields(strings.ReplaceAll(text, ",", " "))
	for _, p := range patterns {
		_, malformed := path.Match(p, "")
		_, setting := Hazards[p]
		meaningful := setting || p == RedoLog || strings.ContainsAny(p, ".*")
		if malformed != nil || !meaningful {
			return nil, fmt.Errorf("%q is not a table such as shop.cache, a setting such as sync_binlog, or * for everything", p)
		}
	}
	return patterns, nil
}

// Has reports whether a table or setting is accepted.
func (a Accepted) Has(name string) bool {
	return slices.ContainsFunc(a, func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches || pattern == "*"
	})
}

// FragileSettings returns an error that names the unsafe variables and their safe values, except for the accepted ones.
func FragileSettings(variables map[string]string, accepted Accepted, config string) error {
	if variables[RedoLog] == "OFF" && !accepted.Has(RedoLog) {
		return errors.New("a power failure would destroy the database, because its redo log is disabled; run \"ALTER INSTANCE ENABLE INNODB REDO_LOG\"")
	}
	// sync_binlog matters because crash recovery rolls back commits that the binary log lacks, except with MariaDB's flush mode 3.
	binlogDecides := variables["log_bin"] == "ON" && variables["innodb_flush_log_at_trx_commit"] != "3"
	var found, repairs []string
	for _, name := range slices.Sorted(maps.Keys(Hazards)) {
		matters := name != "sync_binlog" || binlogDecides
		if matters && Hazards[name].has(variables[name]) && !accepted.Has(name) {
			found = append(found, name+"="+variables[name])
			repairs = append(repairs, name+"="+Hazards[name].safe)
		}
	}
	if found == nil {
		return nil
	}
	return fmt.Errorf("a power failure can lose acknowledged writes because of %s; set %s in %s on every node, then run \"SET GLOBAL\" or restart the server",
		strings.Join(found, ", "), strings.Join(repairs, ", "), config)
}
