package proc

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file lists and searches the machine's processes. That is slow on a busy machine, so the searches cache what they can.

// PIDs lists all processes, zombies too.
func PIDs() []int { return numbersIn("/proc", unlimited) }

func Threads(pid int) []int { return numbersIn(fmt.Sprintf("/proc/%d/task", pid), unlimited) }

const unlimited = -1

// numbersIn reads the first entries of a directory. It ignores errors, which mean that a process has just ended.
func numbersIn(path string, most int) (numbers []int) {
	dir, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(most)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// Select lists the living processes that chosen accepts. It is called for every process of the machine, so it must
// reject unrelated ones cheaply: by [Name], [SessionOf], [Resembles] or a [Memo].
func Select(chosen func(pid int) bool) []Process { return Living(only(PIDs(), chosen)) }

func only(pids []int, chosen func(pid int) bool) (found []int) {
	for pid := range paced(pids) {
		if chosen(pid) {
			found = append(found, pid)
		}
	}
	return found
}

// Living reads those of some processes that are alive.
func Living(pids []int) (ps []Process) {
	for _, pid := range pids {
		if p, alive := Find(pid); alive {
			ps = append(ps, p)
		}
	}
	return ps
}

func Named(name string) []Process { return Select(func(pid int) bool { return Name(pid) == name }) }

var (
	names, titles Memo[string]
	parents       Memo[int]
	firstSockets  Memo[[]string]
)

// Name returns [Process.Name]; "" if there is no such process. Unlike [Find], it never waits for a process that hangs.
func Name(pid int) string {
	name, _ := names.Of(pid, func() (string, bool) { return head(pid, "comm") })
	return strings.TrimSpace(name)
}

// Resembles is a cheap form of [Is]: the predicate kind gets only the cached pid, name and beginning of the command line.
func Resembles(pid int, kind func(Process) bool) bool {
	title, _ := titles.Of(pid, func() (string, bool) { return head(pid, "cmdline") })
	return kind(Process{PID: pid, Name: Name(pid), Command: command([]byte(title))})
}

func command(cmdline []byte) string {
	return string(bytes.TrimSpace(bytes.ReplaceAll(cmdline, []byte{0}, []byte{' '})))
}

// headSize has room for a program's path.
const headSize = 256

// head reads the beginning of a process's file, with half the system calls of os.ReadFile.
func head(pid int, file string) (text string, ok bool) {
	fd, err := unix.Open("/proc/"+strconv.Itoa(pid)+"/"+file, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", false
	}
	defer unix.Close(fd)
	var buf [headSize]byte
	n, err := unix.Read(fd, buf[:])
	return string(buf[:max(n, 0)]), err == nil
}

// Family lists a master, its children, and the session that it leads. Under systemd, it searches only the master's
// unit.
func Family(master int) []int {
	if master <= 0 {
		return nil
	}
	related := func(pid int) bool { return pid == master || SessionOf(pid) == master || isChild(pid, master) }
	units, _ := Systemd()
	if unit := units.Of(master); unit != "" {
		return only(units.Members(unit), related)
	}
	return only(PIDs(), related)
}

// isChild reports whether pid is a child of parent. It misses an adopted orphan until that process runs again.
func isChild(pid, parent int) bool {
	known, _ := parents.Of(pid, func() (int, bool) {
		stat, ok := head(pid, "stat")
		p, _ := parseStat(stat)
		return p.Parent, ok
	})
	return known == parent && ParentOf(pid) == parent
}

// Descriptors returns the lowest descriptors of a process, up to a number.
func Descriptors(pid, most int) []int { return numbersIn(fmt.Sprintf("/proc/%d/fd", pid), most) }

// Files returns what the descriptors of a process are: paths, or names such as socket:[INODE].
func Files(pid int) []string { return files(pid, unlimited) }

func files(pid, most int) (targets []string) {
	dir, err := unix.Open(fmt.Sprintf("/proc/%d/fd", pid), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(dir)
	var buf [unix.PathMax]byte
	for _, fd := range Descriptors(pid, most) {
		if n, err := unix.Readlinkat(dir, strconv.Itoa(fd), buf[:]); err == nil {
			targets = append(targets, string(buf[:n]))
		}
	}
	return targets
}

// earlyDescriptors bounds the search, to skip the connections of a busy server. Listening sockets are usually opened first.
const earlyDescriptors = 256

// EarlySockets returns the sockets among the first [Files] of a process. The caller must not change the list.
func EarlySockets(pid int) []string {
	sockets, _ := firstSockets.Of(pid, func() ([]string, bool) {
		isOther := func(file string) bool { return !strings.HasPrefix(file, "socket:") }
		return slices.Clone(slices.DeleteFunc(files(pid, earlyDescriptors), isOther)), true
	})
	return sockets
}

// SocketOwners lists the processes that have one of some listening sockets, which are named as in [Files]. It reads all
// descriptors of the machine only if a socket is not among the early ones of any process.
func SocketOwners(sockets []string) []Process {
	missing := map[string]bool{}
	for _, s := range sockets {
		missing[s] = true
	}
	delete(missing, "socket:[0]") // the kernel's own
	if len(missing) == 0 {
		return nil
	}
	holdsAny := func(files []string) (holds bool) {
		for _, file := range files {
			if slices.Contains(sockets, file) {
				holds = true
				delete(missing, file)
			}
		}
		return holds
	}
	found := Select(func(pid int) bool { return holdsAny(EarlySockets(pid)) })
	if len(missing) == 0 {
		return found
	}
	return Select(func(pid int) bool { return holdsAny(Files(pid)) })
}
