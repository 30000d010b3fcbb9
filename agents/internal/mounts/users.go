package mounts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
)

// User is a process in the way of an unmount.
type User struct {
	proc.Process
	How string // "its working directory", "an open file"...
}

// String leaves out the process's arguments. They may have a password, and this text goes into logs and reports.
func (u User) String() string {
	return fmt.Sprintf("%d %s (%s)", u.PID, strings.ToValidUTF8(u.Name, "?"), u.How)
}

// Users returns the processes that use something at or below dir, from their links in /proc, without touching the
// files. The same path in a hidden mount, or in another namespace's own file system, does not count. It reads all
// descriptors and mappings of the machine.
func Users(dir string) []User {
	users, _ := scopeOf(dir).users(context.Background(), dir, new(proc.Memo[string])) // it is never cancelled
	return users
}

// LikelyUsers is like [Users], but does not read a process again that has not run since an earlier call. So it
// overlooks one whose mount was moved there, or that shares its descriptors with another process. Its error is that of
// ctx.
func LikelyUsers(ctx context.Context, dir string) ([]User, error) {
	known, _ := uses.LoadOrStore(dir, new(proc.Memo[string]))
	return scopeOf(dir).users(ctx, dir, known.(*proc.Memo[string]))
}

// uses maps each directory to the *proc.Memo with which LikelyUsers skips idle processes.
var uses sync.Map

func (s scope) users(ctx context.Context, dir string, known *proc.Memo[string]) (users []User, _ error) {
	sockets := boundSockets(dir)
	for pid := range proc.All() {
		if ctx.Err() != nil {
			return users, fmt.Errorf("cannot list the processes that use %s: %w", dir, ctx.Err())
		}
		how, _ := known.Of(pid, func() (string, bool) {
			how := usedBy(fmt.Sprint("/proc/", pid), dir, sockets, s)
			return how, how == "" // cache only "not in use", because a file in use may be renamed
		})
		if how == "" {
			continue
		}
		if p, ok := proc.Find(pid); ok {
			users = append(users, User{p, how})
		}
	}
	return users, nil
}

// usedBy describes how a process uses a file under dir; "" if it does not, or has just exited.
func usedBy(process, dir string, sockets map[string]bool, s scope) string {
	within := func(link string) bool {
		target, err := os.Readlink(link)
		return err == nil && Under(strings.TrimSuffix(target, " (deleted)"), dir) && s.hasLink(process, link)
	}
	for _, l := range []struct{ name, how string }{
		{"cwd", "its working directory"}, {"root", "its root directory"}, {"exe", "its program"},
	} {
		if within(filepath.Join(process, l.name)) {
			return l.how
		}
	}
	files, _ := os.ReadDir(filepath.Join(process, "fd"))
	for _, f := range files {
		target, err := os.Readlink(filepath.Join(process, "fd", f.Name()))
		switch {
		case err != nil:
		case Under(strings.TrimSuffix(target, " (deleted)"), dir) && s.has(process, filepath.Join(process, "fdinfo", f.Name())):
			return "an open file: " + target
		case sockets[target]:
			return "a socket's name"
		}
	}
	mapped, _ := os.ReadFile(filepath.Join(process, "maps"))
	for line := range strings.Lines(string(mapped)) {
		addresses, _, _ := strings.Cut(line, " ")
		if path := mappedFile(line); path != "" && Under(path, dir) && s.hasLink(process, filepath.Join(process, "map_files", addresses)) {
			return "a mapped file: " + path
		}
	}
	return ""
}

// scope is the mounts that keep a directory from being unmounted. Where the mount of a file cannot be found out, its path decides.
type scope struct {
	all, mounts Table
	// remote means that a network file system is involved, where even a lookup may hang on a dead server.
	remote bool
}

func scopeOf(dir string) (s scope) {
	s.all, _ = Read()
	if m, ok := s.all.Holding(dir); ok {
		s.mounts = s.all.Unmounts(m)
	}
	s.remote = s.all.remote(dir)
	return s
}

func (t Table) remote(dir string) bool {
	return slices.ContainsFunc(t, func(m Mount) bool {
		overNetwork := m.Type == "nfs" || m.Type == "nfs4" || m.Type == "9p"
		return overNetwork && (Under(m.Point, dir) || Under(dir, m.Point))
	})
}

// mountID reads the mount of an open file from its fdinfo.
func mountID(fdinfo string) (id int, known bool) {
	text, _ := os.ReadFile(fdinfo)
	_, rest, _ := strings.Cut(string(text), "mnt_id:")
	_, err := fmt.Sscan(rest, &id)
	return id, err == nil
}

// has reports whether the open file that an fdinfo describes is in the scope. Another namespace has copies of the mounts,
// with ids of their own, and a busy copy prevents the unmount here.
func (s scope) has(process, fdinfo string) bool {
	id, known := mountID(fdinfo)
	if !known || s.mounts == nil {
		return true
	}
	hasID := func(m Mount) bool { return m.ID == id }
	if slices.ContainsFunc(s.all, hasID) {
		return slices.ContainsFunc(s.mounts, hasID)
	}
	theirs, _ := read(filepath.Join(process, "mountinfo"))
	m, found := theirs.byID(id)
	return !found || len(s.mounts.Of(m.Dev)) > 0
}

// hasLink is like has, for a link in /proc such as cwd.
func (s scope) hasLink(process, link string) bool {
	if s.remote {
		return true
	}
	fd, err := unix.Open(link, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return true
	}
	defer unix.Close(fd)
	return s.has(process, "/proc/self/fdinfo/"+strconv.Itoa(fd))
}

// mappedFile returns the path in a line of /proc/PID/maps, "" if it has none.
func mappedFile(line string) string {
	i := strings.IndexByte(line, '/')
	if i < 0 {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(line[i:], "\n"), " (deleted)")
}

// boundSockets returns the Unix sockets that are bound below dir, as "socket:[INODE]". They keep the file system busy,
// although their descriptors do not show the path.
func boundSockets(dir string) map[string]bool {
	found := map[string]bool{}
	table, _ := os.ReadFile("/proc/self/net/unix")
	for line := range strings.Lines(string(table)) {
		// Num RefCount Protocol Flags Type St Inode Path
		if f := strings.Fields(line); len(f) >= 8 && Under(f[7], dir) {
			found["socket:["+f[6]+"]"] = true
		}
	}
	return found
}

// InOtherNamespaces returns one process from each other mount namespace in which the file system dev is mounted.
func InOtherNamespaces(dev string) (in []proc.Process) {
	for _, ns := range otherNamespaces() {
		if p, ok := proc.Find(ns.PIDs[0]); ok && len(ns.table.Of(dev)) > 0 {
			in = append(in, p)
		}
	}
	return in
}
