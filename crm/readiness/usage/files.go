package usage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/samefiles"
	"systole/crm/view/lists"
)

// This file finds a server's configuration files, and the paths and certificates that they refer to.

// unreadPackageFiles are the configuration files of a package that its server does not read.
var unreadPackageFiles = []string{"/etc/init.d", "/etc/cron.*", "/etc/logrotate.d", "/etc/logcheck", "/etc/ufw"}

// perMachine are the files of which each machine has its own.
var perMachine = []string{"/etc/hostname", "/etc/hosts", "/etc/machine-id", "/etc/resolv.conf", "/etc/passwd", "/etc/group", "/etc/ssh/ssh_host_*", "/etc/ssl/*/*snakeoil*"}

// Files returns patterns for the files that must be identical on all nodes: those that the unit reads at its start and, for a
// server that Systole does not know, the configuration files of its package.
func (s Server) Files(ctx context.Context) (patterns []string, _ error) {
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
	for _, path := range slices.DeleteFunc(candidates, func(path string) bool { return !s.isPrerequisite(path) || isPackagePath(path) }) {
		patterns = append(patterns, path)
		if _, err := os.Readlink(path); err == nil {
			patterns = append(patterns, samefiles.Resolve(path))
		}
	}
	return slices.DeleteFunc(lists.SortedSet(patterns), func(path string) bool {
		unread := readiness.Covers(unreadPackageFiles, path) && path != s.unit.Script
		return isInvalidPattern(path) || isPackagePath(path) || unread || readiness.Covers(perMachine, path)
	}), nil
}

// Reads returns patterns for all files that the server loads: its configuration, and the files which the configuration names.
func (s Server) Reads(ctx context.Context) ([]string, error) {
	files, err := s.Files(ctx)
	if err != nil {
		return nil, err
	}
	named, _, err := s.configuredPaths(ctx)
	for _, path := range named {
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

// configuredPaths returns the absolute paths that the unit and its configuration name, and when the configuration or a
// certificate in it last changed.
func (s Server) configuredPaths(ctx context.Context) (paths []string, edited time.Time, _ error) {
	files, err := s.Files(ctx)
	if err != nil {
		return nil, edited, err
	}
	config := slices.DeleteFunc(slices.Concat(s.Config, files), func(path string) bool { return isInvalidPattern(path) || readiness.Within(path, "/etc/systemd") })
	scope := samefiles.Scope{Patterns: config, Except: s.Except}
	for _, dir := range s.MountPoints {
		scope.MountPoints = append(scope.MountPoints, samefiles.Resolve(dir))
	}
	paths = slices.Concat(s.unit.Commands, s.unit.Places)
	for _, text := range samefiles.ReadConfiguration(ctx, scope) {
		if text.Unused {
			continue
		}
		edited = later(edited, text.Modified)
		if bytes.HasPrefix(text.Contents, []byte("#!")) { // skip scripts, which may create the paths that they name
			continue
		}
		for _, word := range samefiles.Words(text.Contents) {
			if filepath.IsAbs(word) {
				paths = append(paths, filepath.Clean(word))
			}
		}
	}
	for _, dir := range lists.SortedSet(paths) {
		paths = append(paths, s.certificatesIn(dir)...)
	}
	paths = lists.SortedSet(paths)
	for _, path := range paths {
		if info := s.statPrerequisite(path); info != nil && !s.expiry(path).IsZero() {
			edited = later(edited, info.ModTime())
		}
	}
	return paths, edited, ctx.Err()
}

// certificatesIn returns the .pem files of a directory in /etc, for a server that loads all of them, as HAProxy does.
func (s Server) certificatesIn(dir string) []string {
	if !strings.HasPrefix(dir, "/etc/") || dir == "/etc/ssl/certs" || s.statPrerequisite(dir) == nil { // /etc/ssl/certs has only CAs
		return nil
	}
	files, _ := filepath.Glob(dir + "/*.pem") // a malformed pattern matches nothing
	return files
}

// expiry returns when the first certificate in a file expires; zero if it has none, or is a list of authorities.
func (s Server) expiry(path string) time.Time {
	if name := filepath.Base(path); strings.HasPrefix(name, "ca-") || filepath.Ext(name) == ".so" || readiness.Within(path, "/var/log") {
		return time.Time{}
	}
	for block, rest := pem.Decode(s.readText(path)); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			return certificate.NotAfter
		}
	}
	return time.Time{}
}
