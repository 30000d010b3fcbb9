package dbserver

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

// This file finds the configured server's process. The process that uses the configured data directory is the resource, whoever
// started it. A server with the same pid file or socket but other data is "foreign", and is never touched.

// Process finds the server's process by the pid file, or else by its options or its working directory. The second way
// finds a server in crash recovery, which has no pid file yet but must not count as stopped.
func (s Server) Process() (proc.Process, bool) {
	if p, ok := s.fromPIDFile(); ok && s.usesDataDir(p) {
		return p, true
	}
	servers := proc.Select(func(pid int) bool { return s.isServer(proc.Process{Name: proc.Name(pid)}) })
	for _, p := range servers {
		startedAsConfigured := HasOption(p, "pid-file", s.PIDFile) && s.usesDataDir(p)
		if startedAsConfigured || s.provablyInDataDir(p) {
			return p, true
		}
	}
	return proc.Process{}, false
}

// fromPIDFile returns the database server that the pid file names. It may be a foreign one.
func (s Server) fromPIDFile() (proc.Process, bool) {
	p, ok := proc.Find(proc.ReadPIDFile(s.PIDFile))
	return p, ok && s.isServer(p)
}

// isServer reports whether p is a database server, and not another program that got its pid after a crash.
func (s Server) isServer(p proc.Process) bool {
	base := filepath.Base(s.Program)
	return slices.Contains([]string{base[:min(len(base), 15)], "mariadbd", "mysqld"}, p.Name) // the kernel keeps 15 bytes of a name
}

// usesDataDir reports whether p was started with the configured --datadir (even if that was unmounted since), or has it as its
// working directory. If that cannot be determined it returns true, so that our own server is never taken for a foreign one.
func (s Server) usesDataDir(p proc.Process) bool {
	switch {
	case HasOption(p, "datadir", s.DataDir):
		return !disk.Exists(inProc(p, "root")) || disk.Same(inProc(p, "root"), "/") // a container has another root
	case disk.Exists(inProc(p, "cwd")):
		return disk.Same(inProc(p, "cwd"), s.DataDir)
	case strings.Contains(p.Command, " --datadir="): // it names another directory
		return false
	}
	// Without CAP_SYS_PTRACE the working directory of p cannot be read, so ask the server.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	c := s.Connect()
	defer c.Close()
	data, err := c.Value(ctx, "SELECT @@global.datadir")
	return err != nil || disk.Same(data, s.DataDir)
}

// provablyInDataDir is the strict form of usesDataDir: it returns false unless there is proof. The option --datadir is proof only
// if p has the same mounts as the agent, because in a container the same path leads to other data.
func (s Server) provablyInDataDir(p proc.Process) bool {
	if strings.Contains(p.Command+" ", " --help ") { // "mysqld --help" enters the data directory, but is no server
		return false
	}
	if cwd := inProc(p, "cwd"); disk.Exists(cwd) {
		return disk.Same(cwd, s.DataDir)
	}
	theirs, _ := os.ReadFile(inProc(p, "mountinfo")) // readable without CAP_SYS_PTRACE, unlike cwd
	ours, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && HasOption(p, "datadir", s.DataDir) && bytes.Equal(theirs, ours)
}

// checkPaths fails if p, which uses the data directory, was started with another pid file or socket.
func (s Server) checkPaths(p proc.Process) error {
	const text = "%w: process %d is using the data directory %s but not the configured %s %s; stop that process, and disable the unit that starts it"
	switch {
	case !HasOption(p, "pid-file", s.PIDFile) && proc.ReadPIDFile(s.PIDFile) != p.PID:
		return fmt.Errorf(text, errWrongServer, p.PID, s.DataDir, "pid file", s.PIDFile)
	case !HasOption(p, "socket", s.Socket) && !Listens(s.Socket):
		return fmt.Errorf(text, errWrongServer, p.PID, s.DataDir, "socket", s.Socket)
	}
	return nil
}

// HasOption reports whether a process was started with --option=value.
func HasOption(p proc.Process, option, value string) bool {
	return strings.Contains(p.Command+" ", " --"+option+"="+value+" ")
}

func inProc(p proc.Process, name string) string { return fmt.Sprintf("/proc/%d/%s", p.PID, name) }

// checkForeignServer fails if another program has the pid file or the socket. Call it only while the server is stopped.
func (s Server) checkForeignServer() error {
	const remedy = "stop and disable that service (check units such as mariadb.service and mariadb.socket), or give this resource a pid file and a socket of its own"
	if p, ok := s.fromPIDFile(); ok {
		data, _ := os.Readlink(inProc(p, "cwd")) // only for the message
		return fmt.Errorf("%s belongs to another server (process %d), whose data directory is %q instead of %q: %s",
			s.PIDFile, p.PID, data, s.DataDir, remedy)
	}
	if Listens(s.Socket) {
		return fmt.Errorf("another program is listening on %s: %s", s.Socket, remedy)
	}
	return nil
}

// Listens reports whether a stream socket is open at path. It does not connect, which would trigger socket activation.
func Listens(path string) bool {
	c, err := net.Dial("unixgram", path) // the wrong type on purpose: a stream socket refuses it with EPROTOTYPE
	if err == nil {
		c.Close()
	}
	return errors.Is(err, unix.EPROTOTYPE)
}

// errWrongServer marks an error about a running server that does not match the configuration.
var errWrongServer = errors.New("not the configured server")

// defaultConfigs are the option files that a server reads without --defaults-file.
var defaultConfigs = []string{"/etc/my.cnf", "/etc/mysql/my.cnf"}

// Identify queries the server through its socket, and returns its dialect. It fails unless the server that answers is
// the process p, with the configured data directory and option file.
func (s Server) Identify(ctx context.Context, p proc.Process) (dialect.Dialect, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.AnswerWithin, timing.QueryTimeout))
	defer cancel()
	c := s.Connect()
	defer c.Close()
	rows, err := c.Rows(ctx, "SELECT @@global.datadir AS datadir, "+dialect.AskDialect+" AS dialect")
	if listener := int(c.Listener.Load()); listener > 1 && listener != p.PID { // pid 1 is systemd's socket activation
		return 0, fmt.Errorf("%w: process %d is answering on %s, but the server for %s is process %d", errWrongServer,
			listener, s.Socket, s.DataDir, p.PID)
	}
	answered := err == nil || s.LoginOptional && session.IsDenied(err)
	if !answered {
		return 0, err
	}
	if err == nil && !disk.Same(rows[0]["datadir"], s.DataDir) {
		return 0, fmt.Errorf("%w: the server on %s has the data directory %q instead of %q", errWrongServer, s.Socket,
			rows[0]["datadir"], s.DataDir)
	}
	if cwd := inProc(p, "cwd"); disk.Exists(cwd) && !disk.Same(cwd, s.DataDir) {
		return 0, fmt.Errorf("%w: %s has been moved, mounted or unmounted since process %d opened it", errWrongServer,
			s.DataDir, p.PID)
	}
	files := defaultConfigs // the option files that p has read
	if _, rest, ok := strings.Cut(p.Command, " --defaults-file="); ok {
		file, _, _ := strings.Cut(rest, " -")
		files = []string{file}
	}
	if disk.Exists(s.Config) && !slices.ContainsFunc(files, func(f string) bool { return disk.Same(f, s.Config) }) {
		return 0, fmt.Errorf("%w: process %d was started with the configuration file %s instead of %s", errWrongServer, p.PID,
			strings.Join(files, " or "), s.Config)
	}
	if err == nil && rows[0]["dialect"] == "0" {
		return dialect.MariaDB, nil
	}
	return dialect.MySQL, nil // also after a tolerated login failure, when nothing needs the dialect
}
