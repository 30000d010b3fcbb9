package usage

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/support/footprint"
	"systole/agents/support/process"
	"systole/resources"
	"systole/resources/servers"
)

// This file gets the configuration of a web server in one of two ways: from its program, or by following its files.

// infoModules are the places of Apache's mod_info, which prints the configuration as Apache has understood it.
var infoModules = []string{
	"/usr/lib/apache2/modules/mod_info.so", "/usr/lib*/httpd/modules/mod_info.so", "/usr/lib64/apache2/mod_info.so",
}

// account is a web server's configuration, with its sources.
type account struct {
	outline
	// named are the absolute paths in it. sources are the files and patterns from which it was read.
	named, sources []string
}

// opener returns an opener that reads each pattern once, and records it. Relative patterns start at dir.
func (a *account) opener(dir string, read func(pattern string) []file) opener {
	opened := map[string][]file{}
	return func(pattern string) []file {
		pattern = within(dir, pattern)
		if _, isKnown := opened[pattern]; !isKnown {
			opened[pattern], a.sources = read(pattern), append(a.sources, pattern)
			for _, f := range opened[pattern] {
				a.sources, a.named = append(a.sources, f.path), append(a.named, pathsIn([]byte(f.text))...)
			}
		}
		return opened[pattern]
	}
}

func within(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// optionValues returns the values of an option, written as -c FILE or as -cFILE.
func optionValues(args []string, option string) (values []string) {
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, option); ok && value != "" {
			values = append(values, value)
		} else if ok && i+1 < len(args) {
			values = append(values, args[i+1])
		}
	}
	return values
}

// accountFromFiles follows the server's files from the main one. It runs no program of the server.
func (s Server) accountFromFiles(ctx context.Context) (a account) {
	start := s.startCommand()
	option := func(name string) string { return cmp.Or(optionValues(start.Args, name)...) }
	read := func(pattern string) []file { return s.read(ctx, pattern) }
	switch s.Server.Title {
	case servers.Nginx.Title:
		main := within(cmp.Or(option("-p"), "/etc/nginx"), cmp.Or(option("-c"), "/etc/nginx/nginx.conf"))
		a.outline = parseNginx(main, a.opener(filepath.Dir(main), read))
	case servers.Apache.Title:
		root, main := "/etc/apache2", "apache2.conf"
		if footprint.Program("apache2") == "" {
			root, main = "/etc/httpd", "conf/httpd.conf"
		}
		a.outline = parseApache("Include "+cmp.Or(option("-f"), main), a.opener(cmp.Or(option("-d"), root), read))
	case servers.HAProxy.Title:
		open := a.opener(cmp.Or(option("-C"), start.Dir, "/"), read)
		a.outline = parseHAProxy(haproxyText(start, open), open)
	}
	return a
}

// haproxyText joins the files that HAProxy loads, with the variables of its environment replaced.
func haproxyText(start process.Command, open opener) string {
	var text strings.Builder
	paths := optionValues(start.Args, "-f")
	if paths == nil {
		paths = []string{haproxyFile}
	}
	for _, path := range paths {
		files := open(path)
		slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.path, b.path) })
		for _, f := range files {
			if filepath.Base(f.path) == filepath.Base(path) || filepath.Ext(f.path) == ".cfg" { // of a directory, only *.cfg
				text.WriteString(f.text + "\n")
			}
		}
	}
	var replacements []string
	for _, variable := range start.Env {
		name, value, _ := strings.Cut(variable, "=")
		replacements = append(replacements, "${"+name+"}", value)
	}
	return strings.NewReplacer(replacements...).Replace(text.String())
}

// accountFromProgram runs the server's configuration test, and has it print the configuration. It returns false if the test fails.
// HAProxy cannot print it, and Apache cannot without mod_info, so that their test only confirms the account from the files.
func (s Server) accountFromProgram(ctx context.Context, fromFiles account) (a account, ok bool) {
	test := s.startCommand()
	test.Args = s.Server.Test.Args(test.Args)
	switch s.Server.Title {
	case servers.Nginx.Title:
		test.Args[0] = "-T"
		dump, ok := outputOf(ctx, test)
		files := splitNginxDump(dump)
		if !ok || files == nil {
			return a, false
		}
		open := a.opener(filepath.Dir(files[0].path), func(pattern string) []file { return matching(files, pattern) })
		a.outline = parseNginx(files[0].path, open)
		return a, true
	case servers.Apache.Title:
		module := infoModule()
		if module == "" {
			_, ok = outputOf(ctx, s.withEnvironmentFiles(test))
			return fromFiles, ok
		}
		test.Args = append(test.Args, "-C", "LoadModule info_module "+module, "-D", "DUMP_CONFIG", "-D", "DUMP_INCLUDES")
		dump, ok := outputOf(ctx, s.withEnvironmentFiles(test))
		a.outline = parseApache(dump, func(string) []file { return nil })
		a.named, a.sources = pathsIn([]byte(dump)), includedByApache(dump)
		return a, ok
	}
	_, ok = outputOf(ctx, test)
	return fromFiles, ok
}

func infoModule() string {
	for _, pattern := range infoModules {
		if found, _ := filepath.Glob(pattern); found != nil {
			return found[0]
		}
	}
	return ""
}

// includedByApache returns the files in the lines "(NUMBER) PATH" that Apache prints for DUMP_INCLUDES.
func includedByApache(dump string) (paths []string) {
	for line := range strings.Lines(dump) {
		if number, path, ok := strings.Cut(strings.TrimSpace(line), ") /"); ok && strings.HasPrefix(number, "(") {
			paths = append(paths, "/"+path)
		}
	}
	return paths
}

// CanBeAsked reports whether the server has a program that can tell its sites, and that root may run on its configuration.
func (s Server) CanBeAsked() bool {
	known, _ := servers.Lookup(filepath.Base(s.startCommand().Path))
	isOwnProgram := known.Title == s.Server.Title || s.Agent.Class == resources.ClassOCF // and not a wrapper, or a container
	return s.Server.Kind == servers.Web && isOwnProgram && !s.unit.IsUnprivileged
}

const haproxyFile = "/etc/haproxy/haproxy.cfg"

// startCommand returns the command that starts a web server, as far as it selects the configuration.
func (s Server) startCommand() process.Command {
	if s.unit.Start.Path != "" && s.unit.Script == "" {
		return s.unit.Start
	}
	start := process.Command{Env: plainEnvironment}
	start.Args, _ = process.Words(s.Params["options"]) // the agent reports a malformed value
	program, config, option := s.Params["httpd"], s.Params["configfile"], "-f"
	if _, err := os.Stat(program); err != nil { // some agents have a default that is wrong on Debian
		program = ""
	}
	switch s.Server.Title {
	case servers.Nginx.Title:
		start.Path, option = cmp.Or(program, footprint.Program("nginx")), "-c"
	case servers.Apache.Title:
		start.Path = cmp.Or(program, footprint.Program("apache2"), footprint.Program("httpd"))
	case servers.HAProxy.Title:
		start.Path, config = footprint.Program("haproxy"), cmp.Or(s.Params["conffile"], haproxyFile)
	}
	if config != "" {
		start.Args = append(start.Args, option, config)
	}
	return start
}

// withEnvironmentFiles has a shell read the variables that Apache needs, such as Debian's, unless a unit provides them.
func (s Server) withEnvironmentFiles(c process.Command) process.Command {
	if s.unit.Start.Path != "" && s.unit.Script == "" {
		return c
	}
	files, isSet := s.Params["envfiles"]
	if !isSet {
		files = "/etc/apache2/envvars"
	}
	const script = `set -a; for file in $0; do [ ! -f "$file" ] || . "$file" >&2; done; exec "$@"`
	c.Path, c.Args = "/bin/sh", append([]string{"-c", script, files, c.Path}, c.Args...)
	c.Env = append(slices.Clone(c.Env), "APACHE_CONFDIR="+filepath.Dir(cmp.Or(s.Params["configfile"], "/etc/apache2/apache2.conf")))
	return c
}
