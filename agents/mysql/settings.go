package mysql

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// What a server is and how it is set, and whether it can then keep the promise of a promotable clone.

// version is major, minor and patch.
type version [3]int

func (v version) String() string { return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2]) }

var versionText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bVer (\d{1,4})\.(\d{1,4})\.(\d{1,4})(.*)`) })

// parseVersion reads what a server program prints for --version.
func parseVersion(text string) (d dialect, v version, err error) {
	m := versionText().FindStringSubmatch(text)
	if m == nil {
		return d, v, fmt.Errorf("%.100q is not a MariaDB or MySQL version", text)
	}
	for i := range v {
		v[i], _ = strconv.Atoi(m[i+1]) // digits
	}
	if !strings.Contains(m[4], "MariaDB") {
		d = mySQL
	}
	return d, v, nil
}

// settings are options and variables, by names such as log-bin.
type settings map[string]string

// set takes a name as options, variables and columns spell it.
func (s settings) set(name, value string) {
	name = strings.TrimPrefix(strings.ToLower(strings.ReplaceAll(name, "_", "-")), "loose-")
	if name == "plugin-load-add" && s[name] != "" {
		value = s[name] + ";" + value
	}
	s[name] = value
}

// negation is the beginning of an option that switches something off, unless the whole is the name of a switch.
var negation = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(loose[-_])?(skip|disable)[-_]`) })

// options takes a command line; the last option of a name counts.
func (s settings) options(args []string) {
	for _, arg := range args {
		arg, is := strings.CutPrefix(arg, "--")
		name, value, valued := strings.Cut(arg, "=")
		switch {
		case !is:
		case valued:
			s.set(name, value)
		case negation().MatchString(name):
			s.set(negation().ReplaceAllString(name, ""), "OFF")
			fallthrough
		default:
			s.set(name, "ON")
		}
	}
}

// valueFollows matches the options for paths whose value may be the next word.
var valueFollows = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^--(loose[-_])?(datadir|socket|pid[-_]file)$`) })

// joined is a command line with each of those as one word.
func joined(args []string) (out []string) {
	for _, arg := range args {
		if last := len(out) - 1; last >= 0 && valueFollows().MatchString(out[last]) {
			out[last] += "=" + arg
		} else if dir, short := strings.CutPrefix(arg, "-h"); short {
			out = append(out, strings.TrimSuffix("--datadir="+dir, "="))
		} else {
			out = append(out, arg)
		}
	}
	return out
}

// printed takes what a server program prints for --print-defaults.
func (s settings) printed(text string) {
	_, line, _ := strings.Cut(text, "\n")
	for _, option := range strings.Split(" "+line, " --")[1:] {
		s.options([]string{"--" + strings.TrimSpace(option)})
	}
}

// persisted takes MySQL's mysqld-auto.cnf, which SET PERSIST writes. It outweighs the command line.
func (s settings) persisted(text []byte) error {
	var sections map[string]json.RawMessage
	if err := json.Unmarshal(text, &sections); err != nil {
		return err
	}
	for _, section := range sections {
		var variables map[string]struct{ Value string }
		if json.Unmarshal(section, &variables) == nil { // else the file's version
			for name, v := range variables {
				s.set(name, v.Value)
			}
		}
	}
	return nil
}

// spelled is the one spelling of a value.
func spelled(value string) string {
	switch value = strings.ToUpper(value); value {
	case "1", "TRUE":
		return "ON"
	case "0", "FALSE":
		return "OFF"
	}
	return value
}

// filter is the first filter that is set, with its value; "" if there is none.
func (s settings) filter() string {
	for _, name := range filters {
		if value := s[name]; value != "" && value != "OFF" {
			return name + "=" + value
		}
	}
	return ""
}

// unfit names the first setting with which an acknowledged write could be lost. Options that are less firm than least may differ.
func (s settings) unfit(d dialect, least firmness) error {
	if filter := s.filter(); filter != "" {
		return fmt.Errorf("the setting %s prevents acknowledged writes from reaching the replicas; remove that setting", filter)
	}
	if s["log-bin"] == "OFF" {
		return fmt.Errorf("replication needs the binary log: remove skip-log-bin")
	}
	for _, o := range cloneOptions[d] {
		if value, is := s[o.name]; is && o.holds >= least && spelled(value) != spelled(o.value) {
			return fmt.Errorf("%s is %s, but must be %s to keep acknowledged writes safe; remove your setting, so that the agent's value applies", o.name, value, o.value)
		}
	}
	loaded := s["plugin-load"] + s["plugin-load-add"]
	if d == mySQL && slices.ContainsFunc([]string{"semisync_master", "semisync_slave"}, func(old string) bool { return strings.Contains(loaded, old) }) {
		return fmt.Errorf("the old plugins semisync_master and semisync_slave conflict with the newer plugins that the agent loads: remove the old plugins from plugin-load")
	}
	return nil
}
