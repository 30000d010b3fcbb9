package hangcheck

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
)

// This file reads what a server's processes are doing. Nothing that it reads can block on the server or on its storage.

// sample is the state of a server's processes and sockets at one moment.
type sample struct {
	processes []process
	program   string // the name of a process that listens
	queue     bool   // connections wait to be accepted
	// closed are the TCP connections, by cookie, that this machine was the first to close.
	closed map[uint64]bool
	// lockedOut is true if a process waits for a file lock that is held outside the server.
	lockedOut bool
	// noSockets is true if the kernel cannot list sockets.
	noSockets bool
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
	asleep    activity = iota // sleeping on a timer, on a pipe, or for an unknown reason
	runnable                  // running, or waiting for a processor
	suspended                 // stopped by a signal, a debugger or the cgroup freezer
	inStorage                 // in uninterruptible sleep, or waiting for FUSE
	inSocket                  // waiting for network I/O
	inLock                    // waiting for a futex, a semaphore or a file lock
)

// sampler takes the samples of one round. It reads the threads every time. There may be tens of thousands of sockets,
// so it reads those only if they may have changed, and within a share of the time.
type sampler struct {
	Server
	last socketSnapshot
	// units are the systemd units whose processes were found to listen at the address.
	units []string
}

type socketSnapshot struct {
	table socketTable
	held  socketsByPID
	ran   map[int]time.Duration // the processor time of each process, before its sockets were read
	cost  time.Duration
	due   time.Time // the earliest time for the next snapshot
}

const (
	// cheapSnapshot is the processor time up to which a snapshot is taken for every sample.
	cheapSnapshot = 30 * time.Millisecond
	// restFactor times its cost is the pause after a costlier snapshot, so that snapshots take at most a fifth of the time.
	restFactor = 4
)

// refreshNext ends the pause after a costly snapshot, so that no round ends with an outdated one.
func (s *sampler) refreshNext() { s.last.due = time.Time{} }

// sample reads the server's threads and, if they are outdated, its sockets.
func (s *sampler) sample() sample {
	pids := s.processes()
	threads := map[int][]thread{}
	var awake []int
	for _, pid := range pids {
		threads[pid] = threadsOf(pid)
		if p := (process{threads: threads[pid]}); p.count(suspended) < len(p.threads) {
			awake = append(awake, pid)
		}
	}
	frozen := len(pids) > 0 && len(awake) == 0 // a frozen server serves nobody, so its sockets do not matter
	if !frozen && s.last.isOutdated(awake) {
		s.last = takeSnapshot(awake, pids)
	}
	now := s.last.describe(threads)
	if now.has(inLock) || now.has(asleep) {
		locks, _ := os.ReadFile("/proc/locks")
		now.lockedOut = lockedOut(string(locks), pids)
	}
	return now
}

// processes returns the server's PIDs. If none of them listens, it adds the processes that listen at its address.
func (s *sampler) processes() (pids []int) {
	if s.Processes != nil {
		pids = slices.DeleteFunc(s.Processes(), func(pid int) bool { return pid <= 0 })
	}
	if s.Address == "" {
		return pids
	}
	listeners := readListeners()
	listensOnLowFD := func(pid int) bool { return len(listeners.listeners(inodes(proc.EarlySockets(pid)))) > 0 }
	listensOnAnyFD := func(pid int) bool { return len(listeners.listeners(inodes(proc.Files(pid)))) > 0 }
	if slices.ContainsFunc(pids, listensOnLowFD) || slices.ContainsFunc(pids, listensOnAnyFD) {
		return pids
	}
	for _, p := range s.holders(listeners.at(s.Address)) {
		if p.PID != 1 && p.PID != os.Getpid() && !slices.Contains(pids, p.PID) {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// holders returns the processes that hold some sockets. It remembers their units, to avoid another scan of all processes.
func (s *sampler) holders(sockets []string) []proc.Process {
	units, _ := proc.Systemd()
	isWanted := func(held string) bool { return slices.Contains(sockets, held) }
	members := slices.DeleteFunc(units.Members(s.units...), func(pid int) bool {
		return !slices.ContainsFunc(proc.EarlySockets(pid), isWanted)
	})
	if len(members) > 0 {
		return proc.Living(members)
	}
	found := proc.SocketOwners(sockets)
	s.units = nil
	for _, p := range found {
		if p.PID != 1 {
			s.units = append(s.units, units.Of(p.PID))
		}
	}
	return found
}

func (r socketSnapshot) isOutdated(awake []int) bool {
	if r.cost <= cheapSnapshot {
		return true
	}
	hasRun := func(pid int) bool {
		ran, known := proc.RunTime(pid)
		return !known || ran != r.ran[pid]
	}
	return time.Now().After(r.due) && slices.ContainsFunc(awake, hasRun)
}

// takeSnapshot reads the processes' sockets. For a suspended process, the first few descriptors suffice to show its clients.
func takeSnapshot(awake, all []int) socketSnapshot {
	began := processorTime()
	r := socketSnapshot{held: socketsByPID{}, ran: map[int]time.Duration{}}
	for _, pid := range all {
		r.ran[pid], _ = proc.RunTime(pid)
		if slices.Contains(awake, pid) {
			r.held[pid] = inodes(proc.Files(pid))
		} else {
			r.held[pid] = inodes(proc.EarlySockets(pid))
		}
	}
	r.table = readSockets(slices.Concat(slices.Collect(maps.Values(r.held))...))
	r.cost = processorTime() - began
	r.due = time.Now().Add(restFactor * r.cost)
	return r
}

// processorTime returns the processor time that this program has used.
func processorTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts) // it fails only for an unknown clock
	return time.Duration(ts.Nano())
}

// describe builds a sample, in which each process's sockets are sorted into clients and backends.
func (r socketSnapshot) describe(threads map[int][]thread) sample {
	now := sample{closed: r.table.closed, noSockets: r.table.noSockets}
	for pid := range threads {
		p := process{threads: threads[pid]}
		for _, inode := range r.held[pid] {
			switch sock, known := r.table.byInode[inode]; {
			case !known:
			case sock.listens:
				now.queue = now.queue || sock.queue
				if now.program == "" {
					now.program = proc.Name(pid)
				}
			case r.table.own[sock.local]:
				p.clients = append(p.clients, sock)
			case sock.dialled:
				p.backends = append(p.backends, sock)
			}
		}
		now.processes = append(now.processes, p)
	}
	return now
}

type socketsByPID map[int][]uint32

// inodes picks the sockets from the files of a process.
func inodes(files []string) (all []uint32) {
	for _, file := range files {
		if number, ok := strings.CutPrefix(file, "socket:["); ok {
			inode, _ := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 32)
			all = append(all, uint32(inode))
		}
	}
	return all
}

func threadsOf(pid int) (threads []thread) {
	for _, id := range proc.Threads(pid) {
		dir := fmt.Sprintf("/proc/%d/task/%d", pid, id)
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

// activityOf classifies a thread by its state and wchan. It matches parts of names, because kernels inline differently.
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

// lockedOut reports whether the server waits for a file lock held outside it. In proc_locks(5), waiters follow the holder.
func lockedOut(locks string, server []int) bool {
	const pidField = 4
	heldOutside := false
	for line := range strings.Lines(locks) {
		fields := strings.Fields(strings.Replace(line, "->", "", 1))
		if len(fields) <= pidField {
			continue
		}
		pid, _ := strconv.Atoi(fields[pidField])
		inside := slices.Contains(server, pid)
		if !strings.Contains(line, "->") {
			heldOutside = !inside
		} else if inside && heldOutside {
			return true
		}
	}
	return false
}
