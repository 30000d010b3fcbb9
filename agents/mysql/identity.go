package mysql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
)

// Which process is the configured server. A server that has its pid file or its socket, but other data, is a stranger: the resource
// does not run then, and nothing is done to that server. One that has its data is the resource, whoever started it.

// running finds the server's process: by the pid file, else by its options or its data. While it
// recovers from a crash it has no pid file yet, and is not stopped at all.
func (s server) running() (proc.Process, bool) {
	if p, ok := s.named(); ok && s.owns(p) {
		return p, true
	}
	for _, p := range proc.Select(func(pid int) bool { return s.isServer(proc.Process{Name: proc.Name(pid)}) }) {
		if given(p, "pid-file", s.pidfile) && s.owns(p) || s.occupies(p) {
			return p, true
		}
	}
	return proc.Process{}, false
}

// named is the database server in the pid file, whoever's it is.
func (s server) named() (proc.Process, bool) {
	p, ok := proc.Find(proc.ReadPIDFile(s.pidfile))
	return p, ok && s.isServer(p)
}

// isServer tells a database server from another program that got its pid after a crash.
func (s server) isServer(p proc.Process) bool {
	base := filepath.Base(s.program)
	return slices.Contains([]string{base[:min(len(base), 15)], "mariadbd", "mysqld"}, p.Name)
}

// owns tells whether a server has the data directory, which is the working directory of both kinds, or was started for it and has
// lost it since. One of which nothing can be found out counts: that it is a stranger would be a guess.
func (s server) owns(p proc.Process) bool {
	switch {
	case given(p, "datadir", s.datadir):
		return !exists(inProc(p, "root")) || same(inProc(p, "root"), "/") // not in a container
	case exists(inProc(p, "cwd")):
		return same(inProc(p, "cwd"), s.datadir)
	case strings.Contains(p.Command, " --datadir="):
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // without CAP_SYS_PTRACE only the server can tell
	defer cancel()
	c := s.local()
	defer c.Close()
	data, err := c.word(ctx, "SELECT @@global.datadir")
	return err != nil || same(data, s.datadir)
}

// occupies tells whether a server is shown to work in the data directory. The path alone does not show that: under other mounts, as in
// a container, it leads to other data.
func (s server) occupies(p proc.Process) bool {
	if strings.Contains(p.Command+" ", " --help ") { // it goes there, and opens nothing
		return false
	}
	if cwd := inProc(p, "cwd"); exists(cwd) {
		return same(cwd, s.datadir)
	}
	its, _ := os.ReadFile(inProc(p, "mountinfo")) // which needs no CAP_SYS_PTRACE
	ours, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && given(p, "datadir", s.datadir) && bytes.Equal(its, ours)
}

// astray says so if the server that has the data was started with another pid file or socket.
func (s server) astray(p proc.Process) error {
	const text = "%w: process %d is using the data directory %s but not the configured %s %s; stop that process, and disable the unit that starts it"
	switch {
	case !given(p, "pid-file", s.pidfile) && proc.ReadPIDFile(s.pidfile) != p.PID:
		return fmt.Errorf(text, errOther, p.PID, s.datadir, "pid file", s.pidfile)
	case !given(p, "socket", s.socket) && !listens(s.socket):
		return fmt.Errorf(text, errOther, p.PID, s.datadir, "socket", s.socket)
	}
	return nil
}

func given(p proc.Process, option, value string) bool {
	return strings.Contains(p.Command+" ", " --"+option+"="+value+" ")
}

func inProc(p proc.Process, name string) string { return fmt.Sprintf("/proc/%d/%s", p.PID, name) }

// same tells whether two paths lead to one file.
func same(a, b string) bool {
	x, err1 := os.Stat(a)
	y, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(x, y)
}

// stranger says who has the pid file or the socket, while the server does not run.
func (s server) stranger() error {
	const remedy = "stop and disable that service (check units such as mariadb.service and mariadb.socket), or give this resource a pid file and a socket of its own"
	if p, ok := s.named(); ok {
		data, _ := os.Readlink(inProc(p, "cwd")) // else it stays unnamed
		return fmt.Errorf("%s belongs to another server (process %d), whose data directory is %q instead of %q: %s", s.pidfile, p.PID, data, s.datadir, remedy)
	}
	if listens(s.socket) {
		return fmt.Errorf("another program is listening on %s: %s", s.socket, remedy)
	}
	return nil
}

// listens tells whether a stream socket is open at a path. It makes no connection, for which systemd would start a server.
func listens(path string) bool {
	c, err := net.Dial("unixgram", path)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, unix.EPROTOTYPE)
}

// errOther marks the answer of a server that is not as configured.
var errOther = errors.New("not the configured server")

// defaultConfigs are what a server reads that is given no file.
var defaultConfigs = []string{"/etc/my.cnf", "/etc/mysql/my.cnf"}

// identify has the server answer a query through its socket, and proves that it is the process p, with the configured data and file.
func (s server) identify(ctx context.Context, p proc.Process) (dialect, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.answerWithin, askWithin))
	defer cancel()
	c := s.local()
	defer c.Close()
	rows, err := c.rows(ctx, "SELECT @@global.datadir AS datadir, "+askDialect+" AS dialect")
	if listener := int(c.listener.Load()); listener > 1 && listener != p.PID { // 1 is systemd, which hands sockets over
		return 0, fmt.Errorf("%w: process %d is answering on %s, but the server for %s is process %d", errOther, listener, s.socket, s.datadir, p.PID)
	}
	answered := err == nil || s.loginOptional && denied(err)
	if !answered {
		return 0, err
	}
	if err == nil && !same(rows[0]["datadir"], s.datadir) {
		data := rows[0]["datadir"]
		return 0, fmt.Errorf("%w: the server on %s has the data directory %q instead of %q", errOther, s.socket, data, s.datadir)
	}
	if cwd := inProc(p, "cwd"); exists(cwd) && !same(cwd, s.datadir) {
		return 0, fmt.Errorf("%w: %s has been moved, mounted or unmounted since process %d opened it", errOther, s.datadir, p.PID)
	}
	files := defaultConfigs
	if _, rest, ok := strings.Cut(p.Command, " --defaults-file="); ok {
		file, _, _ := strings.Cut(rest, " -")
		files = []string{file}
	}
	if exists(s.config) && !slices.ContainsFunc(files, func(f string) bool { return same(f, s.config) }) {
		return 0, fmt.Errorf("%w: process %d was started with the configuration file %s instead of %s", errOther, p.PID, strings.Join(files, " or "), s.config)
	}
	if err == nil && rows[0]["dialect"] == "0" {
		return mariaDB, nil
	}
	return mySQL, nil
}

// listenerOf is the process that listens at the other end of a local connection; 0 if that is not known.
func listenerOf(c net.Conn) (pid int32) {
	local, ok := c.(*net.UnixConn)
	if !ok {
		return 0
	}
	if raw, err := local.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // then it is not known
			if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				pid = cred.Pid
			}
		})
	}
	return pid
}
