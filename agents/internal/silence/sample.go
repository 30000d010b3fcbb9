package silence

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/proc"
)

// This file reads what a server's processes are doing. Nothing that it reads can block on the server or on its storage.

// sample is a server at one moment.
type sample struct {
	processes []process
	program   string // the name of a process that listens
	queue     bool   // connections wait to be accepted
	// closed are the TCP connections, by cookie, that this machine was the first to close.
	closed map[uint64]bool
	// lockedOut says that a process waits for a file lock that is held outside the server.
	lockedOut bool
	// blind says that the kernel does not list its sockets.
	blind bool
}

type process struct {
	threads           []thread
	clients, backends []socket
}

type thread struct {
	id       int
	activity activity
	cpu      time.Duration
}

type activity int

const (
	asleep activity = iota // for a time, on a pipe, or for an unknown reason
	runnable
	suspended
	inStorage
	inSocket
	inLock
)

func (s Server) sample() sample {
	table := readSockets()
	held := socketsOf(s.Has)
	if len(table.listeners(held)) == 0 && s.Address != "" {
		for pid, inodes := range socketsOf(func(pid int) bool { return pid != 1 && pid != os.Getpid() }) {
			if table.listensAt(inodes, s.Address) {
				held[pid] = inodes
			}
		}
	}
	listeners := table.listeners(held)
	locks, _ := os.ReadFile("/proc/locks")
	now := sample{closed: table.closed, blind: table.blind, lockedOut: lockedOut(string(locks), held)}
	for pid, inodes := range held {
		p := process{threads: threadsOf(pid)}
		for _, inode := range inodes {
			switch sock, known := table.byInode[inode]; {
			case !known:
			case sock.listens:
				now.queue = now.queue || sock.queue
				if now.program == "" {
					now.program = proc.Name(pid)
				}
			case listeners[sock.local]:
				p.clients = append(p.clients, sock)
			case sock.dialled:
				p.backends = append(p.backends, sock)
			}
		}
		now.processes = append(now.processes, p)
	}
	return now
}

// holdings are the inodes of sockets, by process.
type holdings map[int][]uint32

func socketsOf(chosen func(pid int) bool) holdings {
	held := holdings{}
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if chosen == nil || !chosen(pid) {
			continue
		}
		held[pid] = nil
		for _, file := range proc.Files(pid) {
			if number, ok := strings.CutPrefix(file, "socket:["); ok {
				inode, _ := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 32)
				held[pid] = append(held[pid], uint32(inode))
			}
		}
	}
	return held
}

func threadsOf(pid int) (threads []thread) {
	dirs, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	for _, dir := range dirs {
		stat, _ := os.ReadFile(dir + "/stat")
		wchan, _ := os.ReadFile(dir + "/wchan")
		if t, alive := parseThread(string(stat), string(wchan)); alive {
			threads = append(threads, t)
		}
	}
	return threads
}

// clockTick is the unit of processor time in /proc (USER_HZ).
const clockTick = 10 * time.Millisecond

// parseThread reads proc_pid_stat(5), and the name of the kernel function in which the thread sleeps.
func parseThread(stat, wchan string) (t thread, alive bool) {
	const state, userTime, systemTime = 0, 11, 12 // after the name
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= systemTime || fields[state] == "Z" || fields[state] == "X" {
		return t, false
	}
	id, _, _ := strings.Cut(stat, " ")
	t.id, _ = strconv.Atoi(id)
	user, _ := strconv.Atoi(fields[userTime])
	system, _ := strconv.Atoi(fields[systemTime])
	t.cpu = time.Duration(user+system) * clockTick
	t.activity = activityOf(fields[state], wchan)
	return t, true
}

// activityOf goes by parts of names, because kernels differ in what they inline.
func activityOf(state, wchan string) activity {
	in := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(wchan, part) })
	}
	switch {
	case state == "T", state == "t", in("freezer", "refrigerator", "get_signal"):
		return suspended
	case state == "R":
		return runnable
	case state == "D", in("request_wait_answer"): // FUSE
		return inStorage
	case in("futex", "lock_inode", "flock", "setlk", "semtimedop"):
		return inLock
	case in("poll", "select", "unix_", "sk_", "skb_", "sock_", "inet_", "tcp_", "wait_woken", "cqring"):
		return inSocket
	}
	return asleep
}

// lockedOut reads proc_locks(5), in which the waiters for a lock follow its holder.
func lockedOut(locks string, server holdings) bool {
	const pidField = 4
	heldOutside := false
	for line := range strings.Lines(locks) {
		fields := strings.Fields(strings.Replace(line, "->", "", 1))
		if len(fields) <= pidField {
			continue
		}
		pid, _ := strconv.Atoi(fields[pidField])
		_, inside := server[pid]
		if !strings.Contains(line, "->") {
			heldOutside = !inside
		} else if inside && heldOutside {
			return true
		}
	}
	return false
}
