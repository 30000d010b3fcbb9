package optionfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/agents/mysql/internal/dialect"
)

// This file parses a server's settings, and checks that they cannot lose acknowledged writes in a promotable clone.

// Settings are options and variables, by names such as log-bin.
type Settings map[string]string

// Set stores a value under the normalised name, so that log_bin, Log_Bin and loose-log-bin all become log-bin.
func (s Settings) Set(name, value string) {
	name = strings.TrimPrefix(strings.ToLower(strings.ReplaceAll(name, "_", "-")), "loose-")
	if name == "plugin-load-add" && s[name] != "" {
		value = s[name] + ";" + value
	}
	s[name] = value
}

// negation matches the prefix of an option that switches something off, as in --skip-log-bin.
var negation = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(loose[-_])?(skip|disable)[-_]`) })

// AddArgs adds the options of a command line. If an option is repeated, the last one counts.
func (s Settings) AddArgs(args []string) {
	for _, arg := range args {
		arg, is := strings.CutPrefix(arg, "--")
		name, value, valued := strings.Cut(arg, "=")
		switch {
		case !is:
		case valued:
			s.Set(name, value)
		case negation().MatchString(name):
			s.Set(negation().ReplaceAllString(name, ""), "OFF")
			fallthrough // the prefix may also be part of the name, as in --skip-networking
		default:
			s.Set(name, "ON")
		}
	}
}

// valueFollows matches the options for paths whose value may be the next word.
var valueFollows = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^--(loose[-_])?(datadir|socket|pid[-_]file)$`) })

// JoinValues rewrites "--datadir DIR", "-h DIR" and the like for the socket and pid file as single words with "=".
func JoinValues(args []string) (out []string) {
	for _, arg := range args {
		if last := len(out) - 1; last >= 0 && valueFollows().MatchString(out[last]) { // arg is the value of the previous option
			out[last] += "=" + arg
		} else if dir, short := strings.CutPrefix(arg, "-h"); short { // "-h DIR" or "-hDIR"
			out = append(out, strings.TrimSuffix("--datadir="+dir, "="))
		} else {
			out = append(out, arg)
		}
	}
	return out
}

// SplitDefaults returns the options that a server program prints for --print-defaults.
func SplitDefaults(text string) (args []string) {
	_, line, _ := strings.Cut(text, "\n")
	for _, option := range strings.Split(" "+line, " --")[1:] {
		args = append(args, "--"+strings.TrimSpace(option))
	}
	return args
}

// AddPersisted takes MySQL's mysqld-auto.cnf, which SET PERSIST writes. It overrides the command line.
func (s Settings) AddPersisted(text []byte) error {
	var sections map[string]json.RawMessage
	if err := json.Unmarshal(text, &sections); err != nil {
		return err
	}
	for _, section := range sections {
		var variables map[string]struct{ Value string }
		if json.Unmarshal(section, &variables) == nil { // the entry "Version" is no section
			for name, v := range variables {
				s.Set(name, v.Value)
			}
		}
	}
	return nil
}

// Normalize returns a value in upper case, with ON and OFF for all spellings of a boolean.
func Normalize(value string) string {
	switch value = strings.ToUpper(value); value {
	case "1", "TRUE":
		return "ON"
	case "0", "FALSE":
		return "OFF"
	}
	return value
}

// Filter returns the first filter that is set, with its value; "" if there is none.
func (s Settings) Filter() string {
	for _, name := range filters {
		if value := s[name]; value != "" && value != "OFF" {
			return name + "=" + value
		}
	}
	return ""
}

// Check names the first setting with which an acknowledged write could be lost. It skips Required options less strict than least.
func (s Settings) Check(d dialect.Dialect, least Strictness) error {
	if filter := s.Filter(); filter != "" {
		return fmt.Errorf("the setting %s prevents acknowledged writes from reaching the replicas; remove that setting", filter)
	}
	if s["log-bin"] == "OFF" {
		return fmt.Errorf("replication needs the binary log: remove skip-log-bin")
	}
	for _, o := range Required[d] {
		if value, is := s[o.Name]; is && o.Holds >= least && Normalize(value) != Normalize(o.Value) {
			return fmt.Errorf("%s is %s, but must be %s to keep acknowledged writes safe; remove your setting, so that the agent's value applies", o.Name, value, o.Value)
		}
	}
	loaded := s["plugin-load"] + s["plugin-load-add"]
	if d == dialect.MySQL && slices.ContainsFunc([]string{"semisync_master", "semisync_slave"},
		func(old string) bool { return strings.Contains(loaded, old) }) {
		return fmt.Errorf("the old plugins semisync_master and semisync_slave conflict with the newer plugins that the agent loads: remove the old plugins from plugin-load")
	}
	return nil
}

// VariableName returns the name of the variable or plugin that an option sets.
func VariableName(option string) string {
	return strings.ReplaceAll(negation().ReplaceAllString(option, ""), "-", "_")
}

// IsOn reports whether a variable's value is anything but 0 or OFF. In MariaDB 12, read_only has several named levels.
func IsOn(value string) bool { return value != "0" && value != "OFF" }
