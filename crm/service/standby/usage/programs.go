package usage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/footprint"
	"systole/agents/support/nofollow"
	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
)

// This file finds the files with a server's code, and identifies each by its package or its checksum.

// Program is a file with a server's code, or a directory that its command names. A file with neither a package nor a
// checksum is missing, or may not be read.
type Program struct {
	// Path is the name by which the server finds it. Target is where that leads on this machine; release 1.5.0 sends none.
	Path, Target     string
	Package, Version string
	// Checksum replaces the version of a file that is in no package. It is comparable only within one Architecture.
	Checksum, Architecture string
	// Changed is when the file was put in place on this machine.
	Changed     time.Time `json:",omitzero"`
	IsDirectory bool      `json:",omitempty"`
	// NewestModule is when the code in a script's directory last changed. The directory's Checksum is that of this code.
	NewestModule time.Time `json:",omitzero"`
	Use
}

// Use is how a running server uses a [Program].
type Use struct {
	// IsCommand is true if the unit's command names it. IsProcess is true if it is the executable of a process.
	IsCommand, IsProcess bool `json:",omitempty"`
	// IsWrapper is true for a packaged command that only starts a known server, such as pg_ctlcluster.
	IsWrapper bool `json:",omitempty"`
	// IsLoaded is true if the server was started after the file was put in place.
	IsLoaded bool `json:",omitempty"`
	// Started is when the server was started.
	Started time.Time `json:",omitzero"`
}

// These are the packages and programs that run a server's code without being it.
var (
	shellPackage = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(bash|dash|coreutils|util-linux|systemd)$`)
	})
	interpreterPackage = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(
			`^(perl(-base|-interpreter)?|nodejs|(python|ruby)[\d.]*(-minimal)?|php[\d.]*-cli|(openjdk|java)-.*)$`)
	})
	containerRuntime = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(
			`^((docker|podman|containerd|lxc|qemu).*|ctr|nerdctl|conmon|runc|crun|systemd-nspawn|snap|flatpak)$`)
	})
)

func (p Program) isInterpreter() bool { return interpreterPackage().MatchString(p.Package) }

func (p Program) runsContainers() bool {
	return containerRuntime().MatchString(filepath.Base(p.Target))
}

// isOwnCode reports whether the program is part of the server, so that another version of it is another release.
func (p Program) isOwnCode() bool {
	return !p.IsDirectory && !p.isInterpreter() && !p.runsContainers() && !shellPackage().MatchString(p.Package)
}

func (p Program) isIdentified() bool { return p.IsDirectory || p.Package != "" || p.Checksum != "" }

// Cache keeps packages and checksums between rounds. The zero value is ready, and safe for concurrent use.
type Cache struct {
	packages footprint.Packages
	mu       sync.Mutex
	sums     map[string]checksum
}

type checksum struct {
	size    int64
	changed time.Time
	text    string
}

// checksum returns the SHA-256 of a file, from the cache while its size and time are unchanged; "" on an error.
func (c *Cache) checksum(path string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	changed := changeTime(path)
	if known := c.sums[path]; known.size == info.Size() && known.changed.Equal(changed) {
		return known.text
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return ""
	}
	if c.sums == nil {
		c.sums = map[string]checksum{}
	}
	c.sums[path] = checksum{info.Size(), changed, fmt.Sprintf("%x", sum.Sum(nil))}
	return c.sums[path].text
}

// changeTime returns when a file was last written, replaced or renamed; zero if it is missing.
func changeTime(path string) time.Time {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return time.Time{}
	}
	return time.Unix(st.Ctim.Unix())
}

// programs returns the programs of a running server: first those of its command, and then the others.
func (s Server) programs(ctx context.Context, code footprint.Code) ([]Program, error) {
	if readiness.IsSite(s.Agent) {
		return s.sitePrograms(), nil
	}
	commands, named := s.commands()
	others := slices.Concat(code.Programs, code.Modules)
	if isPackagePath(s.unit.File) && s.Server.Title == "" { // an unknown server may be a script: use its unit's package
		others = append(others, s.unit.File)
	}
	paths := slices.Clone(commands)
	for _, path := range others {
		isCommand := slices.ContainsFunc(commands, func(command string) bool { return s.resolve(command) == path })
		if !isCommand && !isSystole(path) && !s.Shared(path) {
			paths = append(paths, s.throughLink(path, named))
		}
	}
	all, err := s.identify(ctx, paths)
	for i, p := range all {
		all[i].Use = Use{
			IsCommand: i < len(commands), IsProcess: slices.Contains(code.Programs, p.Target), IsLoaded: p.Changed.Before(code.Oldest),
			Started: code.Oldest,
		}
	}
	if s.Server.Title != "" && slices.ContainsFunc(all, func(p Program) bool { return p.IsProcess && p.isOwnCode() }) {
		for i, p := range all {
			all[i].IsWrapper = p.IsCommand && !p.IsProcess && p.Package != ""
		}
	}
	return all, err
}

// isSystole reports whether a program is Systole's own, which an agent may run and a rolling upgrade changes.
func isSystole(path string) bool {
	return slices.Contains([]string{"systoled", "crm"}, filepath.Base(path))
}

// commands returns the programs, scripts and directories of the unit's main command, the local programs that these
// scripts name, and the directories with their modules. named has all paths that the unit and the scripts name.
func (s Server) commands() (commands, named []string) {
	add := func(path string) {
		if !slices.Contains(commands, path) && !s.Shared(path) && !isSystole(path) { // shared code moves with the data
			commands = append(commands, path)
		}
	}
	for i, path := range s.unit.Main {
		if info := s.statPrerequisite(path); i == 0 || s.isCode(path) || info != nil && info.IsDir() {
			add(path)
		}
	}
	named = slices.Concat(s.unit.Main, s.unit.Places)
	for _, script := range slices.Clone(commands) {
		if isPackagePath(script) {
			continue
		}
		for _, word := range samefiles.Words(s.readText(script)) {
			if !s.isPrerequisite(word) || isPackagePath(word) {
				continue
			}
			named = append(named, filepath.Clean(word))
			if s.isCode(word) {
				add(filepath.Clean(word))
			}
		}
	}
	for _, script := range lists.Filter(commands, loadsModules) {
		if dir := strings.TrimSuffix(filepath.Dir(script), "/bin"); belongsToOneProgram(dir) {
			add(dir)
		}
	}
	return commands, named
}

var codeExtensions = []string{".jar", ".war", ".dll", ".pl", ".pm", ".py", ".rb", ".js", ".mjs", ".cjs", ".ts", ".php", ".lua", ".sh"}

// isCode reports whether a path is a program or a script. A file that may not be read is judged by its name.
func (s Server) isCode(path string) bool {
	hasExtension := slices.Contains(codeExtensions, filepath.Ext(path)) && !readiness.Within(path, "/etc")
	if !s.isPrerequisite(path) {
		return hasExtension
	}
	if info := s.statPrerequisite(path); info == nil || !info.Mode().IsRegular() {
		return false
	}
	head := make([]byte, 4)
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		_, _ = f.Read(head) // an empty file is no program
	}
	return hasExtension || bytes.HasPrefix(head, []byte("#!")) || string(head) == "\x7fELF"
}

// resolve follows the links in a path, unless the path may not be read.
func (s Server) resolve(path string) string {
	if !s.isPrerequisite(path) {
		return path
	}
	return samefiles.Resolve(path)
}

// throughLink returns the name of a running program by way of a link in one of the named paths, so that another machine
// can follow its own link: /opt/store/server for /opt/store-1/server.
func (s Server) throughLink(program string, named []string) string {
	for _, path := range named {
		for dir := path; len(dir) > 1 && !isPackagePath(dir); dir = filepath.Dir(dir) {
			if target := s.resolve(dir); target != dir && readiness.Within(program, target) {
				return dir + strings.TrimPrefix(program, target)
			}
		}
	}
	return program
}

// identify returns a Program for each path.
func (s Server) identify(ctx context.Context, paths []string) ([]Program, error) {
	all := make([]Program, len(paths))
	var files []string
	for i, path := range paths {
		all[i] = Program{Path: path, Target: s.resolve(path)}
		switch info := s.statPrerequisite(path); {
		case info == nil:
		case info.IsDir():
			all[i].IsDirectory = true
			if slices.ContainsFunc(paths, loadsModules) && belongsToOneProgram(path) {
				s.identifyModules(ctx, &all[i])
			}
		case info.Mode().IsRegular():
			files = append(files, all[i].Target)
		}
	}
	packages, err := s.Cache.packages.Of(ctx, files...)
	for i := range all {
		p := &all[i]
		if owner, isFile := packages[p.Target]; isFile {
			p.Package, p.Version, p.Changed = owner.Name, owner.Version, changeTime(p.Target)
			if p.Package == "" {
				p.Checksum, p.Architecture = s.Cache.checksum(p.Target), runtime.GOARCH
			}
		}
	}
	return all, cmp.Or(err, ctx.Err())
}

// sitePrograms returns the versions of PHP and of a locally installed WordPress. They need special code: WordPress has no process
// of its own, and the names of PHP's packages and files change with each release.
func (s Server) sitePrograms() (all []Program) {
	php := cmp.Or(s.Params["php"], "/usr/bin/php")
	if s.statPrerequisite(php) != nil {
		target, _ := filepath.EvalSymlinks(php) // on Debian, php8.2
		if version := upstream(strings.TrimPrefix(filepath.Base(target), "php")); version != "" {
			all = append(all, Program{Path: php, Package: "PHP", Version: version})
		}
	}
	file := filepath.Join(cmp.Or(s.Params["docroot"], "/usr/share/wordpress"), "wp-includes/version.php")
	if s.Agent.Type != "wordpress" || s.statPrerequisite(file) == nil {
		return all
	}
	text, _ := nofollow.ReadFile(file) // the agent's validation reports an error
	if m := regexp.MustCompile(`(?m)^\$wp_version\s*=\s*['"]([\d.]+)`).FindSubmatch(text); m != nil {
		all = append(all, Program{Path: file, Package: "WordPress", Version: string(m[1])})
	}
	return all
}
