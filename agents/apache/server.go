package apache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/daemon"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/web"
	"systole/agents/support/process"
	"systole/resources"
)

// server is one Apache instance, as the resource's parameters and the configuration files describe it.
type server struct {
	settings
	program, configfile string
	options, env        []string
	graceful            time.Duration

	port           string // the port to check; "" for any
	ipv6           bool
	status, page   string // checked by every monitor, and at check level 10; each a URL, a path or ""
	regex, regex10 *regexp.Regexp
	tests          web.TestFile // replaces page at check level 10
}

// layout is where a distribution has Apache, and the paths that it was built with.
type layout struct{ program, root, configfile, pidfile string }

var layouts = []layout{
	{"/usr/sbin/apache2", "/etc/apache2", "apache2.conf", "/run/apache2.pid"},
	{"/usr/sbin/httpd", "/etc/httpd", "conf/httpd.conf", "/run/httpd/httpd.pid"},
}

// layoutOf chooses a layout by the program's name, or without a name by what is installed.
func layoutOf(program string) layout {
	for _, l := range layouts {
		if program == "" && exists(l.program) || filepath.Base(program) == filepath.Base(l.program) {
			return l
		}
	}
	if exists(layouts[1].root) {
		return layouts[1]
	}
	return layouts[0]
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

const debianEnvironment = "/etc/apache2/envvars"

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C"}

// read builds the server from parameters and files. Even with ErrInstalled, the result suffices to find the server's processes.
func read(ctx context.Context, params map[string]string) (server, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, err)
	}
	s, err := fromValues(v)
	if err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, err)
	}
	envfiles := strings.Fields(v.String("envfiles"))
	given, isSet := params["envfiles"]
	turnedOff := isSet && given == ""
	if turnedOff || v.String("envfiles") == debianEnvironment && !exists(debianEnvironment) {
		envfiles = nil
	}
	if err := s.readFiles(ctx, envfiles); err != nil {
		return s, ocferr.With(resources.ErrInstalled, err)
	}
	s.port = v.String("port")
	s.ipv6 = v.Bool("use_ipv6")
	if s.status == "" && v.String("testregex") != "" {
		s.status = s.statusPath
		if s.status == "" {
			return s, ocferr.Errorf(resources.ErrInstalled, "testregex needs a status page to check, but %s has no \"SetHandler server-status\" page; set the statusurl parameter", s.configfile)
		}
	}
	return s, nil
}

func fromValues(v resources.Values) (server, error) {
	s := server{program: v.String("httpd"), status: v.String("statusurl"), page: v.String("testurl"), graceful: v.Duration("graceful"), env: environment}
	if s.program == layouts[1].program && !exists(s.program) { // the default of ocf:heartbeat:apache, even on Debian
		s.program = ""
	}
	l := layoutOf(s.program)
	s.program = cmp.Or(s.program, l.program)
	s.tests = web.TestFile{Path: v.String("testconffile"), Name: v.String("testname"), Client: v.String("client"),
		Env: environment, Agent: "apache", PathParam: "testconffile", NameParam: "testname"}

	var errs []error
	rejectIf := func(wrong bool, name, format string, args ...any) {
		if wrong {
			errs = append(errs, Metadata.Wrong(name, format, args...))
		}
	}
	var err error
	s.regex, err = regexp.Compile("(?im)" + v.String("testregex"))
	rejectIf(err != nil, "testregex", "%v", err)
	s.regex10, err = regexp.Compile("(?im)" + v.String("testregex10"))
	rejectIf(err != nil, "testregex10", "%v", err)
	s.options, err = process.Words(v.String("options"))
	rejectIf(err != nil, "options", "%v", err)
	// Accept a relative configfile and the option -f. A stop ignores invalid parameters, so if these were invalid, it would fall
	// back to the default file and stop the distribution's own server.
	configFlags := optionValues(s.options, "-f")
	rejectIf(len(configFlags) > 0 && v.String("configfile") != "", "options", "the -f option cannot be used together with the configfile parameter; remove -f")
	root := append([]string{l.root}, optionValues(s.options, "-d")...)
	s.configfile = settings{root: root[len(root)-1]}.path(cmp.Or(v.String("configfile"), cmp.Or(configFlags...), l.configfile))
	rejectIf(slices.Contains(s.options, "-X") || slices.Contains(s.options, "-k") || slices.ContainsFunc(optionValues(s.options, "-D"), staysInForeground),
		"options", "remove -k, -X, FOREGROUND, NO_DETACH and ONE_PROCESS from the options: they conflict with the agent, which starts the server in the background")
	s.options = append([]string{"-DSTATUS"}, s.options...) // configurations for ocf:heartbeat:apache may depend on it
	for _, name := range []string{"statusurl", "testurl"} {
		page, err := web.ResolvePage(v.String(name), "", "")
		rejectIf(err != nil || page != "" && web.Address(page) == "", name, "expected a path or a URL, such as http://127.0.0.1/server-status")
	}
	rejectIf(!filepath.IsAbs(s.program) || strings.HasSuffix(s.program, "ctl"), "httpd", "expected the full path of the server binary itself, such as %s", l.program)
	rejectIf(v.String("port") != "" && (v.Int("port") < 1 || v.Int("port") > 65535), "port", "%d is not a port", v.Int("port"))
	rejectIf(!slices.Contains([]string{".", "curl", "wget"}, filepath.Base(s.tests.Client)), "client", "use curl or wget")
	rejectIf(s.tests.Name != "" && s.tests.Path == "", "testname", "requires testconffile")
	rejectIf(v.String("testregex10") != "" && s.page == "", "testregex10", "requires testurl")
	return s, errors.Join(errs...)
}

func staysInForeground(define string) bool {
	return define == "FOREGROUND" || define == "NO_DETACH" || define == "ONE_PROCESS"
}

func (s *server) readFiles(ctx context.Context, envfiles []string) error {
	if _, err := os.Stat(s.program); err != nil {
		return fmt.Errorf("cannot find the apache binary: %w", err)
	}
	text, err := os.ReadFile(s.configfile)
	if err != nil {
		return fmt.Errorf("cannot read the apache configuration: %w", err)
	}
	if s.env, err = source(ctx, envfiles, filepath.Dir(s.configfile)); err != nil {
		return fmt.Errorf("parameter \"envfiles\" of apache: %w", err)
	}
	l := layoutOf(s.program)
	files := append([]string{s.program, s.configfile}, envfiles...)
	found, err := parseConfig(string(text), l.root, s.options, s.env, func(pattern string) []string {
		paths, texts := include(pattern)
		files = append(files, paths...)
		return texts
	})
	if err != nil {
		return fmt.Errorf("%s: %w", s.configfile, err)
	}
	s.settings = found
	s.needs.files = append(s.needs.files, files...)
	s.pidfile = s.path(cmp.Or(s.pidfile, l.pidfile))
	return nil
}

// source returns the environment after a shell has sourced the files. Debian's envvars needs APACHE_CONFDIR.
func source(ctx context.Context, files []string, confDir string) ([]string, error) {
	if len(files) == 0 {
		return environment, nil
	}
	for _, f := range files {
		if _, err := os.Stat(f); err != nil {
			return nil, err
		}
	}
	const script = `set -a; for file do . "$file" >&2; done; unset file; exec /usr/bin/env -0`
	exit, err := daemon.Run(ctx, process.Command{Path: "/bin/sh", Args: append([]string{"-c", script, "sh"}, files...), Env: append([]string{"APACHE_CONFDIR=" + confDir}, environment...)})
	return strings.FieldsFunc(string(exit.Stdout), func(r rune) bool { return r == 0 }), err
}

// include reads the files that a pattern names, and all files below a directory.
func include(pattern string) (paths, texts []string) {
	names, _ := filepath.Glob(pattern)
	for _, name := range names {
		if exists(name + "/") {
			name += "/" // so that a link to a directory is followed
		}
		_ = filepath.WalkDir(name, func(path string, _ fs.DirEntry, _ error) error {
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				text, _ := os.ReadFile(path) // Apache itself reports an unreadable file
				paths = append(paths, path)
				texts = append(texts, string(text))
			}
			return nil
		})
	}
	return paths, texts
}
