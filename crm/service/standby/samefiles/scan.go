package samefiles

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"systole/agents/support/nofollow"
	"systole/crm/readiness"
)

// This file lists and reads the local files that are compared, within limits and outside the excluded directories.

// The limits suit configuration, not data: the daemon reads every listed file in each round, and holds a copy in memory.
const (
	maxFileBytes  = 8 << 20
	maxTotalBytes = 64 << 20
	maxEntries    = 20_000
)

// backupPatterns match the names that editors and package managers leave behind.
var backupPatterns = []string{"*~", ".*.sw[a-p]", "#*#", ".#*", "*.bak", "*.save", "*.dpkg-*", "*.ucf-*", "*.rpmnew", "*.rpmsave", "*.rpmorig"}

func isBackup(path string) bool {
	return slices.ContainsFunc(backupPatterns, func(pattern string) bool {
		match, _ := filepath.Match(pattern, filepath.Base(path))
		return match
	})
}

// tree gives one request access to this machine's files. Its methods take paths without the root prefix.
type tree struct {
	root     string   // a prefix for all paths; empty except in tests
	excluded []string // directories that are never read; with the root prefix, and with links resolved
	excepted []string // patterns of the files that may differ between nodes
	owners   ownerNames
}

func newTree(root string, excluded, excepted []string) *tree {
	t := &tree{root: root, excepted: excepted, owners: ownerNames{map[uint32]string{}, map[uint32]string{}}}
	for _, dir := range excluded {
		t.excluded = append(t.excluded, Resolve(root+dir))
	}
	return t
}

// maxLinks ends a loop of symbolic links, as in the kernel.
const maxLinks = 40

// Resolve follows the symbolic links in an absolute path, even if they lead to something that does not exist.
func Resolve(path string) string {
	resolved, _ := ResolveOutside(path)
	return resolved
}

// ResolveOutside is [Resolve], but returns false as soon as the path leads into one of dirs, without accessing that.
func ResolveOutside(path string, dirs ...[]string) (resolved string, outside bool) {
	avoided := slices.Concat(dirs...)
	if resolved = ResolveUpTo(path, avoided); readiness.Within(resolved, avoided...) {
		return "", false
	}
	return resolved, true
}

// ResolveUpTo follows the links in a path until it reaches one of some directories, which it does not enter.
func ResolveUpTo(path string, avoided []string) string {
	resolved := "/"
	rest := strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		if readiness.Within(next, avoided...) {
			return filepath.Join(next, filepath.Clean("/"+filepath.Join(rest...)))
		}
		target, err := os.Readlink(next)
		if err != nil || links == maxLinks {
			resolved = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			resolved = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return resolved
}

// realPath resolves the links in a path's directory. If the path itself is a link, that is not followed.
func (t *tree) realPath(path string) string {
	return filepath.Join(Resolve(t.root+filepath.Dir(path)), filepath.Base(path))
}

func (t *tree) excludes(path string) bool { return readiness.Within(t.realPath(path), t.excluded...) }

// checkPath refuses a path that must not be read or written.
func (t *tree) checkPath(path string) error {
	if !filepath.IsAbs(path) || path != filepath.Clean(path) {
		return fmt.Errorf("%q is not a plain absolute path", path)
	}
	if readiness.Covers(t.excepted, path) {
		return fmt.Errorf("%s may differ, according to same-files; leave it out, or remove the exception", path)
	}
	if t.excludes(path) {
		return fmt.Errorf("%s belongs to the kernel, to systoled or to a file system that the cluster mounts; leave it out", path)
	}
	return nil
}

// scan lists what the patterns match, and all that is below it.
func (t *tree) scan(ctx context.Context, patterns []string) (Listing, error) {
	s := scanner{tree: t, found: Listing{}, contents: map[string][]byte{}}
	for _, text := range patterns {
		pattern, err := readiness.ParsePattern(text)
		if err != nil {
			return nil, err
		}
		matches, err := filepath.Glob(t.root + pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		for _, match := range matches {
			path := strings.TrimPrefix(match, t.root)
			if path != pattern && isBackup(path) { // a backup file counts only if it is listed by its exact name
				continue
			}
			if err := s.walk(ctx, path); err != nil {
				return nil, err
			}
		}
	}
	s.markUnused(patterns)
	return s.found, nil
}

type scanner struct {
	*tree
	found    Listing
	contents map[string][]byte
	// entries and bytes count what has been read.
	entries, bytes int
}

func (s *scanner) count(f file) { s.entries, s.bytes = s.entries+1, s.bytes+len(f.Contents) }

func (s *scanner) isOverLimit() bool { return s.entries > maxEntries || s.bytes > maxTotalBytes }

func (s *scanner) walk(ctx context.Context, path string) error {
	if ctx.Err() != nil || s.found[path].Kind != Absent || s.excludes(path) || readiness.Covers(s.excepted, path) {
		return ctx.Err()
	}
	f, err := s.read(path)
	if err != nil || f.Kind == Absent {
		return err
	}
	s.found[path] = f.Entry
	s.contents[path] = f.Contents
	s.count(f)
	switch {
	case s.isOverLimit():
		return fmt.Errorf("the limit of %d files or %d MiB was reached at %s; list only configuration files", maxEntries, maxTotalBytes>>20, path)
	case !utf8.ValidString(path) || !utf8.ValidString(f.Target): // JSON would change it
		return fmt.Errorf("the name or target of %q is not UTF-8; rename it", path)
	case f.Kind != Directory:
		return nil
	}
	children, err := os.ReadDir(s.root + path)
	if err != nil {
		return err
	}
	for _, child := range children {
		if isBackup(child.Name()) {
			continue
		}
		if err := s.walk(ctx, filepath.Join(path, child.Name())); err != nil {
			return err
		}
	}
	return nil
}

// file is an entry with its contents: all that is needed to recreate a path.
type file struct {
	Entry
	Contents []byte
}

// read reads one path. That it is absent is no error.
func (t *tree) read(path string) (f file, err error) {
	info, err := os.Lstat(t.root + path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return file{}, nil
	}
	if err != nil {
		return file{}, err
	}
	if _, err := nofollow.Stat(filepath.Dir(t.root + path)); err != nil { // refuse unsafe links on the way to the file
		return file{}, err
	}
	switch info.Mode().Type() {
	case fs.ModeDir:
		f.Kind = Directory
	case fs.ModeSymlink:
		f.Kind = Link
		f.Target, err = os.Readlink(t.root + path)
	case 0: // a regular file
		f.Kind = File
		f.Contents, err = contents(t.root+path, info)
		sum := sha256.Sum256(f.Contents)
		f.Checksum = hex.EncodeToString(sum[:])
	default:
		return file{}, nil
	}
	stat := info.Sys().(*syscall.Stat_t)
	f.Mode = stat.Mode &^ syscall.S_IFMT
	f.User, f.Group = t.owners.names(stat.Uid, stat.Gid)
	f.Modified = info.ModTime()
	return f, err
}

// contents reads the file that info describes. It fails if another file has replaced that one in the meantime.
func contents(name string, info fs.FileInfo) ([]byte, error) {
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB; list only configuration files", name, maxFileBytes>>20)
	}
	f, err := nofollow.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if opened, err := f.Stat(); err != nil || !os.SameFile(info, opened) {
		return nil, fmt.Errorf("%s was replaced while it was being read; try again", name)
	}
	return io.ReadAll(io.LimitReader(f, info.Size()))
}

func (t *tree) worldReadable(path string) bool {
	needed := fs.FileMode(0o004) // others need read permission on the file
	for name := t.realPath(path); name != t.root && name != "/"; name = filepath.Dir(name) {
		if info, err := os.Lstat(name); err != nil || info.Mode()&needed == 0 {
			return false
		}
		needed = 0o001 // and search permission on each directory above it
	}
	return true
}

// ownerNames caches the names of users and groups, because each lookup reads /etc/passwd or /etc/group.
type ownerNames struct{ users, groups map[uint32]string }

func (a ownerNames) names(uid, gid uint32) (userName, groupName string) {
	if a.users[uid] == "" {
		a.users[uid] = fmt.Sprint(uid)
		if u, err := user.LookupId(a.users[uid]); err == nil {
			a.users[uid] = u.Username
		}
	}
	if a.groups[gid] == "" {
		a.groups[gid] = fmt.Sprint(gid)
		if g, err := user.LookupGroupId(a.groups[gid]); err == nil {
			a.groups[gid] = g.Name
		}
	}
	return a.users[uid], a.groups[gid]
}

// ids returns the IDs that the owner has on this machine.
func (s State) ids() (uid, gid int, err error) {
	if u, err := user.Lookup(s.User); err == nil {
		s.User = u.Uid
	}
	if g, err := user.LookupGroup(s.Group); err == nil {
		s.Group = g.Gid
	}
	uid, err = strconv.Atoi(s.User)
	if err != nil {
		return 0, 0, fmt.Errorf("the user %s does not exist; create it, or install its package", s.User)
	}
	gid, err = strconv.Atoi(s.Group)
	if err != nil {
		return 0, 0, fmt.Errorf("the group %s does not exist; create it, or install its package", s.Group)
	}
	return uid, gid, nil
}
