package footprint

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/support/process"
)

// This file asks dpkg or rpm to which package a file belongs.

// Package is an installed package with its configuration files. It is zero for a file that belongs to none.
type Package struct {
	Name, Version string
	Config        []string
}

// Packages caches the lookups until a package is installed or removed. The zero value is ready, and safe for concurrent use.
type Packages struct {
	mu      sync.Mutex
	changed time.Time
	known   map[string]Package
}

const dpkgStatus = "/var/lib/dpkg/status"

// Of returns the packages of some files.
func (p *Packages) Of(ctx context.Context, paths ...string) (map[string]Package, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := lastChange(dpkgStatus, "/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages", "/var/lib/rpm/Packages.db")
	if p.known == nil || !changed.Equal(p.changed) {
		p.known, p.changed = map[string]Package{}, changed
	}
	uncached := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { _, ok := p.known[path]; return ok })
	if len(uncached) > 0 {
		found := queryPackages(ctx, uncached)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for _, path := range uncached {
			p.known[path] = found[unmerged(path)]
		}
	}
	all := map[string]Package{}
	for _, path := range paths {
		all[path] = p.known[path]
	}
	return all, nil
}

func lastChange(files ...string) (last time.Time) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// unmerged strips "/usr", because a package may list /usr/bin/x as /bin/x.
func unmerged(path string) string { return strings.TrimPrefix(path, "/usr") }

// queryPackages returns packages by the unmerged paths.
func queryPackages(ctx context.Context, paths []string) map[string]Package {
	if info, err := os.Stat(dpkgStatus); err == nil && info.Size() > 0 {
		return queryDpkg(ctx, paths)
	}
	found := map[string]Package{}
	for _, path := range paths {
		if text, ok := Output(ctx, "rpm", "--query", "--queryformat", `%{NAME} %{VERSION}\n`, "--file", path); ok {
			config, _ := Output(ctx, "rpm", "--query", "--configfiles", "--file", path)
			found[unmerged(path)] = parsePackage(text + config)
		}
	}
	return found
}

func queryDpkg(ctx context.Context, paths []string) map[string]Package {
	args := []string{"--search", "--"}
	for _, path := range paths {
		args = append(args, unmerged(path), "/usr"+unmerged(path))
	}
	owners, _ := Output(ctx, "dpkg-query", args...) // it fails if any file has no package
	found, byName := map[string]Package{}, map[string]Package{}
	for line := range strings.Lines(owners) {
		name, path, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if strings.Contains(name, " ") { // a diversion
			continue
		}
		if _, asked := byName[name]; !asked {
			text, _ := Output(ctx, "dpkg-query", "--show", `--showformat=${Package} ${Version}\n${Conffiles}`, name)
			byName[name] = parsePackage(text)
		}
		found[unmerged(path)] = byName[name]
	}
	return found
}

// parsePackage reads a line with the name and the version, and then lines that begin with configuration files.
func parsePackage(text string) (p Package) {
	head, files, _ := strings.Cut(text, "\n")
	p.Name, p.Version, _ = strings.Cut(head, " ")
	for line := range strings.Lines(files) {
		if words := strings.Fields(line); len(words) > 0 && words[0][0] == '/' && !slices.Contains(words, "obsolete") {
			p.Config = append(p.Config, words[0])
		}
	}
	return p
}

// Output runs a read-only query program, and returns its standard output and whether it succeeded.
func Output(ctx context.Context, program string, args ...string) (string, bool) {
	exit, err := process.Run(ctx, process.Command{Path: Program(program), Args: args})
	return string(exit.Stdout), err == nil && exit.Code == 0
}
