package server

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
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// Which process is the configured server. A server that has its pid file or its socket, but other data, is a stranger: the resource
// does not run then, and nothing is done to that server. One that has its data is the resource, whoever started it.

// Process finds the server's process: by the pid file, else by its options or its data. While it
// recovers from a crash it has no pid file yet, and is not stopped at all.
func (s Server) Process() (proc.Process, bool) {
	if p, ok := s.named(); ok && s.owns(p) {
		return p, true
	}
	for _, p := range proc.Select(func(pid int) bool { return s.isServer(proc.Process{Name: proc.Name(pid)}) }) {
		if HasOption(p, "pid-file", s.PIDFile) && s.owns(p) || s.occupies(p) {
			return p, true
		}
	}
	return proc.Process{}, false
}

// named is the database server in the pid file, whoever's it is.
func (s Server) named() (proc.Process, bool) {
	p, ok := proc.Find(proc.ReadPIDFile(s.PIDFile))
	return p, ok && s.isServer(p)
}

// isServer tells a database server from another program that got its pid after a crash.
func (s Server) isServer(p proc.Process) bool {
	base := filepath.Base(s.Program)
	return slices.Contains([]string{base[:min(len(base), 15)], "mariadbd", "mysqld"}, p.Name)
}

// owns tells whether a server has the data directory, which is the working directory of both kinds, or was started for it and has
// lost it since. One of which nothing can be found out counts: that it is a stranger would be a guess.
func (s Server) owns(p proc.Process) bool {
	switch {
	case HasOption(p, "datadir", s.DataDir):
		return !disk.Exists(inProc(p, "root")) || disk.Same(inProc(p, "root"), "/") // not in a container
	case disk.Exists(inProc(p, "cwd")):
		return disk.Same(inProc(p, "cwd"), s.DataDir)
	case strings.Contains(p.Command, " --datadir="):
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // without CAP_SYS_PTRACE only the server can tell
	defer cancel()
	c := s.Connect()
	defer c.Close()
	data, err := c.Value(ctx, "SELECT @@global.datadir")
	return err != nil || disk.Same(data, s.DataDir)
}

// occupies tells whether a server is shown to work in the data directory. The path alone does not show that: under other mounts, as in
// a container, it leads to other data.
func (s Server) occupies(p proc.Process) bool {
	if strings.Contains(p.Command+" ", " --help ") { // it goes there, and opens nothing
		return false
	}
	if cwd := inProc(p, "cwd"); disk.Exists(cwd) {
		return disk.Same(cwd, s.DataDir)
	}
	its, _ := os.ReadFile(inProc(p, "mountinfo")) // which needs no CAP_SYS_PTRACE
	ours, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && HasOption(p, "datadir", s.DataDir) && bytes.Equal(its, ours)
}

// checkPaths says so if the server that has the data was started with another pid file or socket.
func (s Server) checkPaths(p proc.Process) error {
	const text = "%w: process %d is using the data directory %s but not the configured %s %s; stop that process, and disable the unit that starts it"
	switch {
	case !HasOption(p, "pid-file", s.PIDFile) && proc.ReadPIDFile(s.PIDFile) != p.PID:
		return fmt.Errorf(text, errOther, p.PID, s.DataDir, "pid file", s.PIDFile)
	case !HasOption(p, "socket", s.Socket) && !Listens(s.Socket):
		return fmt.Errorf(text, errOther, p.PID, s.DataDir, "socket", s.Socket)
	}
	return nil
}

// HasOption tells whether a process was started with --option=value.
func HasOption(p proc.Process, option, value string) bool {
	return strings.Contains(p.Command+" ", " --"+option+"="+value+" ")
}

func inProc(p proc.Process, name string) string { return fmt.Sprintf("/proc/%d/%s", p.PID, name) }

// checkForeignServer says who has the pid file or the socket, while the server does not run.
func (s Server) checkForeignServer() error {
	const remedy = "stop and disable that service (check units such as mariadb.service and mariadb.socket), or give this resource a pid file and a socket of its own"
	if p, ok := s.named(); ok {
		data, _ := os.Readlink(inProc(p, "cwd")) // else it stays unnamed
		return fmt.Errorf("%s belongs to another server (process %d), whose data directory is %q instead of %q: %s",
			s.PIDFile, p.PID, data, s.DataDir, remedy)
	}
	if Listens(s.Socket) {
		return fmt.Errorf("another program is listening on %s: %s", s.Socket, remedy)
	}
	return nil
}

// Listens tells whether a stream socket is open at a path. It makes no connection, for which systemd would start a server.
func Listens(path string) bool {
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

// Identify has the server answer a query through its socket, and proves that it is the process p, with the configured data and file.
func (s Server) Identify(ctx context.Context, p proc.Process) (dialect.Dialect, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.AnswerWithin, timing.AskWithin))
	defer cancel()
	c := s.Connect()
	defer c.Close()
	rows, err := c.Rows(ctx, "SELECT @@global.datadir AS datadir, "+dialect.AskDialect+" AS dialect")
	if listener := int(c.Listener.Load()); listener > 1 && listener != p.PID { // 1 is systemd, which hands sockets over
		return 0, fmt.Errorf("%w: process %d is answering on %s, but the server for %s is process %d", errOther,
			listener, s.Socket, s.DataDir, p.PID)
	}
	answered := err == nil || s.LoginOptional && session.IsDenied(err)
	if !answered {
		return 0, err
	}
	if err == nil && !disk.Same(rows[0]["datadir"], s.DataDir) {
		data := rows[0]["datadir"]
		return 0, fmt.Errorf("%w: the server on %s has the data directory %q instead of %q", errOther, s.Socket, data,
			s.DataDir)
	}
	if cwd := inProc(p, "cwd"); disk.Exists(cwd) && !disk.Same(cwd, s.DataDir) {
		return 0, fmt.Errorf("%w: %s has been moved, mounted or unmounted since process %d opened it", errOther,
			s.DataDir, p.PID)
	}
	files := defaultConfigs
	if _, rest, ok := strings.Cut(p.Command, " --defaults-file="); ok {
		file, _, _ := strings.Cut(rest, " -")
		files = []string{file}
	}
	if disk.Exists(s.Config) && !slices.ContainsFunc(files, func(f string) bool { return disk.Same(f, s.Config) }) {
		return 0, fmt.Errorf("%w: process %d was started with the configuration file %s instead of %s", errOther, p.PID,
			strings.Join(files, " or "), s.Config)
	}
	if err == nil && rows[0]["dialect"] == "0" {
		return dialect.MariaDB, nil
	}
	return dialect.MySQL, nil
}
