package apache

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file parses Apache's configuration, to find its pid file, log, ports and status page.

// settings are the parts of Apache's configuration that the agent uses. Paths are as written.
type settings struct {
	root, pidfile, log, runtimeDir string
	listens                        []listen
	statusPath                     string // of mod_status
	proxyProtocol                  bool   // some port expects it
	needs                          requirements
}

// path resolves a file name of the configuration; a relative one starts at ServerRoot.
func (s settings) path(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.root, name)
}

// listen is one Listen directive; host is "" for all addresses.
type listen struct {
	host, port string
	tls        bool
}

// parser reads a configuration as Apache does. It ignores errors, because "apache2 -t" reports them.
type parser struct {
	settings
	open      func(pattern string) (texts []string) // returns the texts of the files that an Include names
	variables map[string]string                     // from the environment and from Define
	defined   map[string]bool                       // for IfDefine
	modules   map[string]bool                       // loaded modules, by their short name; see module
	sections  []section                             // the open sections, the innermost last
	included  int                                   // how many files have been included

	// Includes can multiply, so each pattern is read once, and each line is split once.
	opened   map[string][][]string // for each pattern, the directives of each of its files
	split    map[string][]string   // the words of each line, after its variables were replaced
	repeated int                   // how many directives have been read again

	virtualHosts int // how many have begun so far
}

type section struct {
	name, argument string
	skipped        bool
}

// These limits catch files that include themselves, or each other many times. They are high because hosting companies have a file for each site.
const (
	maxIncluded = 50_000
	maxRepeated = 2_000_000 // directives in the files of a pattern that has been included before
	maxDepth    = 32
)

// parseConfig reads the text of a configuration file, with the options and the environment that the server is started with.
func parseConfig(text, root string, options, env []string, open func(string) []string) (settings, error) {
	p := parser{settings: settings{root: root}, open: open, variables: map[string]string{}, defined: map[string]bool{}, modules: map[string]bool{}}
	p.opened, p.split = map[string][][]string{}, map[string][]string{}
	for _, builtIn := range []string{"core", "so", "http", "http_core", "unixd", "log_config", "version"} {
		p.modules[builtIn] = true
	}
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		p.variables[name] = value
	}
	for _, name := range optionValues(options, "-D") {
		p.defined[name] = true
	}
	for _, dir := range optionValues(options, "-d") {
		p.root = dir
	}
	err := p.read(directives(strings.Join(slices.Concat(optionValues(options, "-C"), []string{text}, optionValues(options, "-c")), "\n")), 0)
	return p.settings, err
}

// optionValues returns the values of a command-line option, written as -D NAME or as -DNAME.
func optionValues(options []string, name string) (found []string) {
	for i, o := range options {
		if value, ok := strings.CutPrefix(o, name); ok && value != "" {
			found = append(found, value)
		} else if ok && i+1 < len(options) {
			found = append(found, options[i+1])
		}
	}
	return found
}

var (
	variable  = regexp.MustCompile(`\$\{[^}]+\}`)
	word      = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|\S+`)
	continued = strings.NewReplacer("\\\r\n", "", "\\\n", "")
)

// directives returns the lines of a file without comments, and without the ">" at the end of a section's line.
func directives(text string) (lines []string) {
	for line := range strings.Lines(continued.Replace(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if line[0] == '<' {
			line = strings.TrimSuffix(line, ">")
		}
		lines = append(lines, line)
	}
	return lines
}

// read parses the directives of one file, and of those that it includes. depth counts the nested includes.
func (p *parser) read(lines []string, depth int) error {
	for _, line := range lines {
		w := p.words(line)
		switch name := strings.ToLower(w[0]); {
		case strings.HasPrefix(name, "</"):
			p.sections = p.sections[:max(0, len(p.sections)-1)]
		case strings.HasPrefix(name, "<"):
			if name == "<virtualhost" {
				p.virtualHosts++
			}
			p.sections = append(p.sections, section{name[1:], w[1], p.skipping() || !p.applies(name[1:], w[1])})
		case p.skipping():
		case name == "include" || name == "includeoptional":
			if err := p.include(w[1], depth); err != nil {
				return err
			}
		default:
			p.set(name, w[1], w[2])
			p.require(name, w[1], w[2])
		}
	}
	return nil
}

func (p *parser) include(pattern string, depth int) error {
	path := p.path(pattern)
	files, again := p.opened[path]
	if !again {
		for _, text := range p.open(path) {
			files = append(files, directives(text))
		}
		p.opened[path] = files
	}
	for _, lines := range files {
		p.included++
		if again {
			p.repeated += len(lines)
		}
		if p.included > maxIncluded || p.repeated > maxRepeated || depth >= maxDepth {
			return fmt.Errorf("the Include directive for %s is nested too deeply or repeated too often; check whether files include themselves or each other", pattern)
		}
		if err := p.read(lines, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// words returns the first three words of a line, with variables replaced and quotes removed. A missing word is "".
func (p *parser) words(line string) []string {
	if strings.Contains(line, "${") {
		line = variable.ReplaceAllStringFunc(line, func(v string) string {
			if value, ok := p.variables[v[2:len(v)-1]]; ok {
				return value
			}
			return v
		})
	}
	if words, known := p.split[line]; known {
		return words
	}
	words := make([]string, 3)
	for i, w := range word.FindAllString(line, len(words)) {
		if len(w) > 1 && (w[0] == '"' || w[0] == '\'') && w[len(w)-1] == w[0] {
			w = w[1 : len(w)-1]
		}
		words[i] = w
	}
	p.split[line] = words
	return words
}

func (p *parser) skipping() bool { return len(p.sections) > 0 && p.sections[len(p.sections)-1].skipped }

// applies reports whether a section is in effect. Conditions that only Apache can evaluate count as true.
func (p *parser) applies(section, argument string) bool {
	name, negated := strings.CutPrefix(argument, "!")
	switch section {
	case "ifdefine":
		return p.defined[name] != negated
	case "ifmodule":
		return p.modules[module(name)] != negated
	}
	return section != "macro"
}

// module returns a module's short name: "status" for both mod_status.c and status_module.
func module(name string) string {
	for _, affix := range []string{"mod_", "mpm_"} {
		name = strings.TrimPrefix(name, affix)
	}
	return strings.TrimSuffix(strings.TrimSuffix(name, ".c"), "_module")
}

// within returns the argument of the enclosing section with that name, if there is one.
func (p *parser) within(name string) (argument string, ok bool) {
	if i := slices.IndexFunc(p.sections, func(s section) bool { return s.name == name }); i >= 0 {
		return p.sections[i].argument, true
	}
	return "", false
}

// set records a directive that affects the settings or the parsing. first and second are its arguments.
func (p *parser) set(directive, first, second string) {
	switch directive {
	case "define":
		p.defined[first] = true
		if second != "" {
			p.variables[first] = second
		}
	case "undefine":
		delete(p.defined, first)
	case "loadmodule":
		p.modules[module(first)] = true
	case "serverroot":
		p.root = first
	case "pidfile":
		p.pidfile = first
	case "defaultruntimedir":
		p.runtimeDir = first
	case "errorlog":
		if _, virtual := p.within("virtualhost"); !virtual {
			p.log = first
		}
	case "listen":
		host, port, err := net.SplitHostPort(first)
		if err != nil {
			host, port = "", first
		}
		usesTLS := strings.EqualFold(second, "https") || second == "" && port == "443"
		p.listens = append(p.listens, listen{strings.TrimPrefix(host, "*"), port, usesTLS})
	case "remoteipproxyprotocol":
		p.proxyProtocol = p.proxyProtocol || strings.EqualFold(first, "on")
	case "sethandler":
		if path, ok := p.within("location"); ok && strings.EqualFold(first, "server-status") {
			p.statusPath = cmp.Or(p.statusPath, path)
		}
	}
}

// listening returns the sockets that a server really holds, with those that match a Listen directive first. Apache may
// have skipped a directive, and the files may have been edited since it read them.
func (s settings) listening(held []netip.AddrPort) (found []listen) {
	for _, l := range s.listens {
		if slices.ContainsFunc(held, l.opens) {
			found = append(found, l)
		}
	}
	for _, addr := range held {
		l := listen{port: strconv.Itoa(int(addr.Port())), tls: addr.Port() == 443}
		if !addr.Addr().IsUnspecified() {
			l.host = addr.Addr().String()
		}
		found = append(found, l)
	}
	return found
}

// opens reports whether a socket may be that of this directive.
func (l listen) opens(addr netip.AddrPort) bool {
	if l.port != strconv.Itoa(int(addr.Port())) {
		return false
	}
	if ip, err := netip.ParseAddr(l.host); err == nil {
		return ip == addr.Addr()
	}
	return (l.host == "") == addr.Addr().IsUnspecified()
}

// base returns the URL for checks. It uses the first Listen directive, or the first with that port if one is given.
func (s settings) base(port string, ipv6 bool) string {
	l := listen{port: cmp.Or(port, "80")}
	if i := slices.IndexFunc(s.listens, func(l listen) bool { return port == "" || l.port == port }); i >= 0 {
		l = s.listens[i]
	}
	switch {
	case l.host == "::" || l.host == "" && ipv6:
		l.host = "::1"
	case l.host == "" || l.host == "0.0.0.0":
		l.host = "127.0.0.1"
	}
	scheme := "http"
	if l.tls {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(l.host, l.port) + "/"
}
