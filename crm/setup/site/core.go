package site

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/agents/support/nofollow"
)

// This file identifies and copies the files of a WordPress release (its "core"), as opposed to a site's content.

const (
	// PackageDir has the distribution's WordPress.
	PackageDir  = "/usr/share/wordpress"
	includesDir = "wp-includes"
	versionFile = includesDir + "/version.php"
)

// Core is a directory with a release of WordPress.
type Core struct {
	dir     string
	version version
}

// version is numbers with dots between them. The zero value is older than any other.
type version string

func versionIn(php string) version {
	if m := regexp.MustCompile(`(?m)^\$wp_version\s*=\s*['"](\d{1,6}(?:\.\d{1,6})*)`).FindStringSubmatch(php); m != nil {
		return version(m[1])
	}
	return ""
}

func (v version) olderThan(other version) bool {
	return slices.Compare(v.numbers(), other.numbers()) < 0
}

func (v version) numbers() (all []int) {
	for part := range strings.SplitSeq(string(v), ".") {
		n, _ := strconv.Atoi(part) // only the zero value has no digits
		all = append(all, n)
	}
	return all
}

type notWordPress struct{ where, missing string }

func (e notWordPress) Error() string { return e.where + " is not WordPress: it has no " + e.missing }

// ReadCore checks that a directory has WordPress.
func ReadCore(dir string) (Core, error) {
	for _, name := range []string{versionFile, "index.php", "wp-load.php", "wp-settings.php", "wp-login.php", "wp-admin/includes/upgrade.php"} {
		if !exists(filepath.Join(dir, name)) {
			return Core{}, notWordPress{dir, name}
		}
	}
	php, err := nofollow.ReadFile(filepath.Join(dir, versionFile))
	c := Core{dir, versionIn(string(php))}
	if err == nil && c.version == "" {
		err = notWordPress{dir, "version number"}
	}
	return c, err
}

// names lists the release's top-level entries, without content and settings. wp-includes comes last: it has the version number,
// so an interrupted replacement does not look complete.
func (c Core) names() (names []string, err error) {
	entries, err := os.ReadDir(c.dir)
	for _, e := range entries {
		if !slices.Contains([]string{contentDir, configFile, htaccessFile, includesDir}, e.Name()) {
			names = append(names, e.Name())
		}
	}
	return append(names, includesDir), err
}

// copyTo copies the release, and the entries in more, to dir. It follows only links that root has made, such as those
// from a distribution's WordPress to its other packages.
func (c Core) copyTo(ctx context.Context, dir string, more ...string) error {
	names, err := c.names()
	if err := errors.Join(err, os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	cp := exec.CommandContext(ctx, "cp", slices.Concat([]string{"-RP", "--target-directory=" + dir, "--"}, names, more)...)
	cp.Dir = c.dir
	if err := run(cp); err != nil {
		return err
	}
	return c.resolveLinks(ctx, dir)
}

func (c Core) resolveLinks(ctx context.Context, copied string) error {
	return filepath.WalkDir(copied, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.Type() != os.ModeSymlink {
			return err
		}
		original := filepath.Join(c.dir, strings.TrimPrefix(path, copied))
		target, err := realPath(original)
		if err != nil { // it dangles, or is not root's
			return nil
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		return run(exec.CommandContext(ctx, "cp", "-RLT", "--", target, path))
	})
}

// giveToPHP makes the web server's user the owner of a tree, so that WordPress can update itself. It first makes everything
// except wp-config.php world-readable, and writable only by the owner. Until then, only root may be able to reach the tree.
func (s Site) giveToPHP(ctx context.Context, tree string) error {
	if err := run(exec.CommandContext(ctx, "find", tree, "!", "-type", "l", "!", "-name", configFile, "(", "!", "-perm", "-644", "-o", "-perm", "/022", ")",
		"-exec", "chmod", "u+w,go-w,a+rX", "{}", "+")); err != nil {
		return err
	}
	return run(exec.CommandContext(ctx, "chown", "-R", s.WebUser+":"+s.WebUser, tree))
}
