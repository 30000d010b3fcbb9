package usage

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
)

// This file finds a server's configuration files, and the paths that they refer to.

// unreadPackageFiles are the configuration files of a package that its server does not read.
var unreadPackageFiles = []string{"/etc/init.d", "/etc/cron.*", "/etc/logrotate.d", "/etc/logcheck", "/etc/ufw"}

// perMachine are the files of which each machine has its own.
var perMachine = []string{
	"/etc/hostname", "/etc/hosts", "/etc/machine-id", "/etc/resolv.conf", "/etc/fstab", "/etc/mtab", "/etc/localtime", "/etc/os-release",
	"/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/krb5.keytab", "/etc/ssh/ssh_host_*", "/etc/ssl/*/*snakeoil*",
}

// maxNamedDepth bounds the chain of files in /etc that name each other, outside a server's own directories.
const maxNamedDepth = 3

// Files returns patterns for the files that must be identical on all nodes: those of the unit, and the certificates, keys and
// further files in /etc that the configuration names.
func (s Server) Files(ctx context.Context) ([]string, error) {
	c, err := s.configuration(ctx)
	named := lists.Filter(c.paths, func(path string) bool {
		return s.isCertificateOrKey(path) && !readiness.Covers(perMachine, path) || s.isNamedSetting(path)
	})
	for _, path := range slices.Clone(named) {
		if s.statPrerequisite(path+".db") != nil { // Postfix reads the compiled form of the table that it names
			named = append(named, path+".db")
		}
	}
	return lists.SortedSet(slices.Concat(c.unitFiles, slices.DeleteFunc(withTargets(named), isInvalidPattern))), err
}

// isNamedSetting reports whether a path in a configuration is a further part of it in /etc, such as a list of passwords or an
// included file. A pattern counts only if it is confined to a directory of its own.
func (s Server) isNamedSetting(path string) bool {
	isElsewhere := readiness.Covers(s.Config, path) || readiness.Covers(perMachine, path) || !mayBeOwnPEM(path) || isOutput(path)
	if !readiness.Within(path, "/etc") || readiness.Within(path, "/etc/systemd", "/etc/systole") || isElsewhere {
		return false
	}
	if dir, name := filepath.Split(path); strings.Contains(name, "*") {
		return dir != "/etc/" && mayHaveOwnCertificates(filepath.Dir(path)) && s.statPrerequisite(filepath.Dir(path)) != nil
	}
	info := s.statPrerequisite(path)
	return info != nil && info.Mode().IsRegular() && !isPackagePath(samefiles.Resolve(path))
}

// withTargets adds where the symbolic links among some paths lead.
func withTargets(paths []string) (all []string) {
	for _, path := range paths {
		all = append(all, path)
		if _, err := os.Readlink(path); err == nil {
			all = append(all, samefiles.Resolve(path))
		}
	}
	return all
}

// unitFiles returns patterns for the files that the unit reads at its start and, for a server that Systole does not know, the
// configuration files of its package.
func (s Server) unitFiles(ctx context.Context) ([]string, error) {
	candidates := slices.Clone(s.unit.Settings)
	for _, path := range s.unit.Commands {
		if !isOutput(path) && s.readText(path) != nil {
			candidates = append(candidates, path)
		}
	}
	if s.Server.Title == "" && (isPackagePath(s.unit.File) || s.unit.Script != "") {
		packaged := cmp.Or(s.unit.Script, s.unit.File)
		packages, err := s.Cache.packages.Of(ctx, packaged)
		if err != nil {
			return nil, err
		}
		candidates = append(candidates, packages[packaged].Config...)
	}
	patterns := withTargets(slices.DeleteFunc(candidates, func(path string) bool { return !s.isPrerequisite(path) || isPackagePath(path) }))
	return slices.DeleteFunc(lists.SortedSet(patterns), func(path string) bool {
		unread := readiness.Covers(unreadPackageFiles, path) && path != s.unit.Script
		return isInvalidPattern(path) || isPackagePath(path) || unread || readiness.Covers(perMachine, path)
	}), nil
}

// Reads returns patterns for all files that the server loads: its configuration, and the files which the configuration names.
func (s Server) Reads(ctx context.Context) ([]string, error) {
	c, err := s.configuration(ctx)
	files := c.unitFiles
	for _, path := range c.paths {
		if info := s.statPrerequisite(path); s.isMissing(path) || info != nil && !info.IsDir() {
			files = append(files, path, samefiles.Resolve(path))
		}
	}
	return append(files, s.Config...), err
}

// Settings returns the unit's files that are read only at a start, so that a reload does not apply changes to them.
func (s Server) Settings() []string { return s.unit.Settings }

func isInvalidPattern(path string) bool {
	_, err := readiness.ParsePattern(path)
	return err != nil
}

// isPackagePath reports whether a file is in a place that belongs to the packages.
func isPackagePath(path string) bool {
	return readiness.Within(path, "/usr", "/bin", "/sbin", "/lib") && !readiness.Within(path, "/usr/local")
}

// readText returns the contents of a small text file, and nil for anything else.
func (s Server) readText(path string) []byte {
	if !s.isPrerequisite(path) {
		return nil
	}
	return samefiles.ReadText(samefiles.Resolve(path))
}

// configuration is what a server's unit and configuration files say.
type configuration struct {
	unitFiles []string
	files     []string  // those that were read
	paths     []string  // the absolute paths that they name
	moved     []string  // those of paths that a configuration on shared storage names
	edited    time.Time // when they, or a certificate in them, last changed
}

func (s Server) configuration(ctx context.Context) (c configuration, err error) {
	if c.unitFiles, err = s.unitFiles(ctx); err != nil {
		return c, err
	}
	config := slices.DeleteFunc(slices.Concat(s.Config, c.unitFiles), func(path string) bool { return isInvalidPattern(path) || readiness.Within(path, "/etc/systemd") })
	scope := samefiles.Scope{Patterns: config, Except: s.Except}
	for _, dir := range s.MountPoints {
		scope.MountPoints = append(scope.MountPoints, samefiles.Resolve(dir))
	}
	paths := slices.Concat(s.unit.Commands, s.unit.Places)
	for _, f := range s.movedConfiguration(ctx) {
		c.files, c.moved = append(c.files, f.path), append(c.moved, pathsIn([]byte(f.text))...)
	}
	paths = append(paths, c.moved...)
	for range maxNamedDepth {
		for _, text := range samefiles.ReadConfiguration(ctx, scope) {
			if !text.Unused {
				c.edited = later(c.edited, text.Modified)
				c.files, paths = append(c.files, text.Path), append(paths, pathsIn(text.Contents)...)
			}
		}
		scope.Patterns = lists.Filter(lists.SortedSet(paths), func(path string) bool {
			return !slices.Contains(config, path) && isIncluded(path) && s.isNamedSetting(path)
		})
		config = append(config, scope.Patterns...)
	}
	for _, dir := range lists.SortedSet(paths) {
		paths = append(paths, s.certificatesIn(dir)...)
	}
	c.paths = lists.SortedSet(paths)
	for _, path := range c.paths {
		if info := s.statPrerequisite(path); info != nil && s.certificate(path) != nil {
			c.edited = later(c.edited, info.ModTime())
		}
	}
	return c, ctx.Err()
}

// isIncluded guesses whether a file that a configuration names is in the same language. Others, such as a list of passwords, have no paths.
func isIncluded(path string) bool {
	return strings.Contains(path, "*") || slices.Contains([]string{".conf", ".cnf", ".cfg", ".ini", ".inc"}, filepath.Ext(path))
}

// pathsIn returns the absolute paths in a configuration file. It skips a script, which may create the paths that it names.
func pathsIn(text []byte) (paths []string) {
	if bytes.HasPrefix(text, []byte("#!")) {
		return nil
	}
	for _, word := range samefiles.Words(text) {
		if filepath.IsAbs(word) {
			paths = append(paths, filepath.Clean(word))
		}
	}
	return paths
}
