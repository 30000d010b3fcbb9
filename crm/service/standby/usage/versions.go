package usage

import (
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
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/support/nofollow"
	"systole/crm/readiness"
	"systole/resources/servers"
)

// This file compares the software that is installed on two nodes, which is what the next start would run.

// Program is a file with a server's code.
type Program struct {
	Path             string
	Package, Version string
	// Checksum replaces the version of a binary that is in no package. It is comparable only within one Architecture.
	Checksum, Architecture string
}

// Cache keeps packages and checksums between rounds. The zero value is ready, and safe for concurrent use.
type Cache struct {
	packages footprint.Packages
	mu       sync.Mutex
	sums     map[string]checksum
}

type checksum struct {
	size     int64
	modified time.Time
	text     string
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
	if known := c.sums[path]; known.size == info.Size() && known.modified.Equal(info.ModTime()) {
		return known.text
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return ""
	}
	if c.sums == nil {
		c.sums = map[string]checksum{}
	}
	c.sums[path] = checksum{info.Size(), info.ModTime(), fmt.Sprintf("%x", sum.Sum(nil))}
	return c.sums[path].text
}

// programs returns the server's programs. It skips Systole's own, which an agent may run and a rolling upgrade changes.
func (s Server) programs(ctx context.Context, code footprint.Code) ([]Program, error) {
	paths := slices.DeleteFunc(code.Programs, func(path string) bool { return slices.Contains([]string{"systoled", "crm"}, filepath.Base(path)) })
	for _, path := range s.unit.Commands {
		if slices.Contains([]string{".jar", ".war"}, filepath.Ext(path)) {
			paths = append(paths, path)
		}
	}
	if isPackagePath(s.unit.File) && s.Server.Title == "" { // an unknown server may be a script: use its unit's package
		paths = append(paths, s.unit.File)
	}
	return s.identify(ctx, append(paths, code.Modules...))
}

// identify returns the package and version of each file, or its checksum if it is in no package.
func (s Server) identify(ctx context.Context, paths []string) (all []Program, _ error) {
	if readiness.IsSite(s.Agent) {
		return s.sitePrograms(), nil
	}
	paths = slices.DeleteFunc(paths, func(path string) bool {
		info := s.statPrerequisite(path)
		return info == nil || !info.Mode().IsRegular()
	})
	packages, err := s.Cache.packages.Of(ctx, paths...)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		p := Program{Path: path, Package: packages[path].Name, Version: packages[path].Version}
		if p.Package == "" {
			p.Checksum, p.Architecture = s.Cache.checksum(path), runtime.GOARCH
		}
		all = append(all, p)
	}
	return all, nil
}

// Skew is how the software of two nodes differs, in words; "" where it does not.
type Skew struct {
	Packages, Binaries string
	// MayBeNewer is false if all that differs on this node is known to be older.
	MayBeNewer bool
}

// Skew compares this node's programs with those in there, the usage on the node named active. It skips programs missing here.
func (s Server) Skew(ctx context.Context, active string, there Usage) (Skew, error) {
	var paths, packages, binaries []string
	for _, p := range there.Programs {
		paths = append(paths, p.Path)
	}
	here, err := s.identify(ctx, slices.Clone(paths))
	mayBeNewer := false
	for _, own := range here {
		i := slices.Index(paths, own.Path)
		if i < 0 {
			continue
		}
		theirs := there.Programs[i]
		clause := fmt.Sprintf("%s has %s %s, but %s has %s", s.Node, own.Package, upstream(own.Version), active, upstream(theirs.Version))
		switch {
		case own.Package != "" && theirs.Package != "":
			if s.significantVersion(own) != s.significantVersion(theirs) && !slices.Contains(packages, clause) {
				packages = append(packages, clause)
				mayBeNewer = mayBeNewer || !isOlder(own.Version, theirs.Version)
			}
		case own.Architecture == theirs.Architecture && own.Checksum != theirs.Checksum:
			binaries = append(binaries, own.Path+" is not the same program")
			mayBeNewer = true
		}
	}
	return Skew{joinFirst(packages, "; "), joinFirst(binaries, "; "), mayBeNewer}, err
}

// isOlder compares the upstream parts of two package versions.
func isOlder(version, than string) bool {
	numbers := func(version string) (all []int) {
		for part := range strings.SplitSeq(upstream(version), ".") {
			n, _ := strconv.Atoi(part)
			all = append(all, n)
		}
		return all
	}
	return slices.Compare(numbers(version), numbers(than)) < 0
}

// upstream returns the upstream part of a package version: 10.11.6 for 1:10.11.6-0+deb12u1.
func upstream(version string) string {
	version = version[strings.Index(version, ":")+1:]
	return strings.TrimSuffix(version, strings.TrimLeft(version, "0123456789."))
}

// significantVersion returns the part of a version that must be alike, usually major.minor: security updates reach two machines
// hours apart, and must not raise an alarm. For the package of an unknown unit it is the whole upstream version.
func (s Server) significantVersion(p Program) string {
	numbers := strings.Split(upstream(p.Version), ".")
	switch {
	case p.Path == s.unit.File: // keep the whole version
	case len(numbers) == 2 && s.Server.Kind == servers.Database: // 15.4 is an update of PostgreSQL 15
		numbers = numbers[:1]
	default:
		numbers = numbers[:min(2, len(numbers))]
	}
	return strings.Join(numbers, ".")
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
