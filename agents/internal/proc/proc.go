// Package proc inspects processes through /proc and cgroups: it finds those of a service, checks pid files, and signals
// processes and waits for them. See DESIGN.md.
package proc

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
)

// Process is one living process (a zombie is not).
type Process struct {
	PID     int
	Parent  int
	Group   int
	Session int
	Name    string // comm, 15 bytes at most
	Command string // argv joined by spaces; some programs rewrite it
	kernel  bool   // a thread of the kernel, which never has arguments or an environment
}

// Find reads one process; false if it does not live.
func Find(pid int) (Process, bool) {
	if pid <= 0 {
		return Process{}, false
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return Process{}, false
	}
	p, alive := parseStat(string(stat))
	if !alive {
		return Process{}, false
	}
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return Process{}, false
	}
	p.Command = command(cmdline)
	return p, true
}

// execTime bounds how long /proc may show no arguments and no environment for a process that is in execve.
const execTime = 2 * time.Second

// StartedWithEnv reports whether a living process was started with all these variables, each NAME=value, in its environment.
func StartedWithEnv(pid int, variables ...string) bool {
	env, alive := environ(pid)
	return alive && !slices.ContainsFunc(variables, func(v string) bool { return !bytes.Contains(env, []byte("\x00"+v+"\x00")) })
}

// Variable returns a variable of the environment with which a living process was started.
func Variable(pid int, name string) (value string, ok bool) {
	env, _ := Environment(pid)
	return env.lookup(name)
}

type Variables struct{ text []byte }

// Environment returns the environment with which a living process was started; false if it cannot be read.
func Environment(pid int) (Variables, bool) {
	env, alive := environ(pid)
	return Variables{env}, alive
}

// Get returns the value of a variable; "" if it is not set.
func (v Variables) Get(name string) string {
	value, _ := v.lookup(name)
	return value
}

func (v Variables) lookup(name string) (string, bool) {
	_, rest, ok := bytes.Cut(v.text, []byte("\x00"+name+"="))
	value, _, _ := bytes.Cut(rest, []byte{0})
	return string(value), ok
}

// environ returns a living process's environment, with a zero byte before and after each variable. During execve(2),
// and briefly after it, the kernel shows no environment and no arguments, so the read is retried then.
func environ(pid int) (env []byte, alive bool) {
	for end := time.Now().Add(execTime); ; time.Sleep(time.Millisecond) {
		env, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if len(env) > 0 {
			return append([]byte{0}, env...), true
		}
		p, alive := Find(pid)
		if !alive || p.kernel {
			return nil, alive
		}
		if p.Command != "" || err != nil || time.Now().After(end) { // execve may have completed since the first read
			env, err = os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
			return append([]byte{0}, env...), err == nil
		}
	}
}

func parseStat(stat string) (p Process, alive bool) {
	open, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	if open < 0 || end < open {
		return p, false
	}
	f := fieldsAfterName(stat)
	if len(f) < 4 || f[0] == "Z" || f[0] == "X" {
		return p, false
	}
	p.Name = stat[open+1 : end]
	p.PID, _ = strconv.Atoi(strings.TrimSpace(stat[:open]))
	p.Parent, _ = strconv.Atoi(f[1])
	p.Group, _ = strconv.Atoi(f[2])
	p.Session, _ = strconv.Atoi(f[3])
	const flagsField, kernelThread = 6, 0x200000
	if len(f) > flagsField {
		flags, _ := strconv.ParseUint(f[flagsField], 10, 32)
		p.kernel = flags&kernelThread != 0
	}
	return p, true
}

// fieldsAfterName splits what follows the name, which may itself have blanks and brackets.
func fieldsAfterName(stat string) []string {
	return strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
}

// Is reports whether a process is alive and satisfies the predicate kind.
func Is(pid int, kind func(Process) bool) bool {
	p, alive := Find(pid)
	return alive && kind(p)
}

// SessionOf returns the session of a process; -1 if there is no such process.
func SessionOf(pid int) int {
	session, err := unix.Getsid(pid)
	if err != nil {
		return -1
	}
	return session
}

// ParentOf returns the parent of a process; 0 if there is no such process.
func ParentOf(pid int) int {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	p, _ := parseStat(string(stat))
	return p.Parent
}

func Session(sid int) []Process {
	return Select(func(pid int) bool { return SessionOf(pid) == sid })
}

// OutsideContainers reports whether a process has this process's root directory and network namespace, and so is not in a container.
func OutsideContainers(pid int) bool {
	for _, part := range []string{"root", "ns/net"} {
		own, err := os.Stat("/proc/self/" + part)
		if err != nil {
			continue // a kernel without such namespaces
		}
		if its, err := os.Stat(fmt.Sprintf("/proc/%d/%s", pid, part)); err != nil || !os.SameFile(own, its) {
			return false
		}
	}
	return true
}

// Describe names a process in a message, with the service that it is part of. Its arguments may hold secrets, and are left out.
func Describe(p Process) string {
	units, _ := Systemd()
	if unit := units.Of(p.PID); unit != "" {
		return fmt.Sprintf("%s (process %d, in %s)", p.Name, p.PID, unit)
	}
	return fmt.Sprintf("%s (process %d)", p.Name, p.PID)
}

// ReadPIDFile returns the pid in a file; 0 when there is no file or no pid in it.
func ReadPIDFile(path string) int {
	f, err := nofollow.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	buf := make([]byte, 32)
	n, _ := f.Read(buf)
	pid, err := strconv.Atoi(strings.TrimSpace(string(buf[:n])))
	if err != nil || pid <= 1 {
		return 0
	}
	return pid
}
