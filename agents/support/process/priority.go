package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// urgentNice is the nice value of an Urgent command: above ordinary processes, and below the daemon.
const urgentNice = -10

// begin starts a command with ordinary priority, limits and OOM score, or with urgentNice. The daemon may be real-time,
// unlimited and spared by the OOM killer, and services must not inherit that.
//
// The forking thread cannot drop its priority first. Go's runtime waits for such a thread by yielding, and a real-time
// thread yields only to its equals, which froze single-CPU machines for a second. So the child starts as real-time, and
// is held by ptrace until its priority is lowered, before it can fork real-time children of its own.
func (c Command) begin(ctx context.Context, cmd *exec.Cmd) error {
	if c.Alike {
		return cmd.Start()
	}
	runtime.LockOSThread() // only the thread that started a traced child can detach from it
	defer runtime.UnlockOSThread()
	var err error
	if !privileged() {
		err = cmd.Start()
	} else if err = hold(cmd); err != nil {
		err = startReset(cmd)
	}
	if err != nil {
		return err
	}
	pid := cmd.Process.Pid
	if cmd.SysProcAttr.Ptrace {
		defer unix.PtraceDetach(pid) // fails only if the child was killed
	} else if c.Service { // without ptrace, stop it as early as possible
		_ = unix.Kill(pid, unix.SIGSTOP)
		defer unix.Kill(pid, unix.SIGCONT)
	}
	prioritize(pid, c.Urgent)
	if !c.Urgent {
		limit(pid)
	}
	if c.Service {
		ScopeOf(ctx).enclose(ctx, pid)
	}
	return nil
}

// privileged reports whether this thread runs as root or with a special scheduling policy, which a child must not pass on.
func privileged() bool {
	mine, err := unix.SchedGetAttr(0, 0)
	return os.Geteuid() == 0 || err == nil && mine.Policy != unix.SCHED_NORMAL
}

// hold starts a command under ptrace, stopped before its first instruction. After an error, cmd can still be started
// normally.
func hold(cmd *exec.Cmd) error {
	if cmd.SysProcAttr.Credential != nil && grantsPrivileges(cmd.Path) {
		return errors.New("a set-uid program would not gain its privileges")
	}
	before := *cmd
	cmd.SysProcAttr.Ptrace = true
	if err := cmd.Start(); err != nil { // perhaps tracing is not permitted
		*cmd = before
		cmd.SysProcAttr.Ptrace = false
		return err
	}
	for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
		err = unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
	}
	return nil
}

// grantsPrivileges reports whether a program is set-uid or set-gid, or has capabilities.
func grantsPrivileges(program string) bool {
	if _, err := unix.Getxattr(program, "security.capability", nil); err == nil {
		return true
	}
	info, err := os.Stat(program)
	return err != nil || info.Mode()&(os.ModeSetuid|os.ModeSetgid) != 0
}

// startReset starts a command with SCHED_FLAG_RESET_ON_FORK. On a busy single-CPU machine, the daemon may wait 100 ms
// for it.
func startReset(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread is discarded: clearing the flag again needs privileges
		if mine, err := unix.SchedGetAttr(0, 0); err == nil {
			mine.Flags |= unix.SCHED_FLAG_RESET_ON_FORK
			_ = unix.SchedSetAttr(0, mine, 0) // always permitted
		}
		started <- cmd.Start()
	}()
	return <-started
}

// prioritize resets the scheduling policy, nice value and OOM score that a child has inherited, as far as that is permitted.
func prioritize(pid int, urgent bool) {
	wanted := 0
	if urgent {
		wanted = urgentNice
	}
	if attr, err := unix.SchedGetAttr(pid, 0); err == nil && attr.Policy != unix.SCHED_NORMAL {
		_ = unix.SchedSetAttr(pid, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL}, 0)
	}
	if nice, err := unix.Getpriority(unix.PRIO_PROCESS, pid); err == nil && 20-nice != wanted { // the system call answers 20 - nice
		_ = unix.Setpriority(unix.PRIO_PROCESS, pid, wanted)
	}
	file := "/proc/" + strconv.Itoa(pid) + "/oom_score_adj"
	if adj, err := os.ReadFile(file); err == nil && strings.TrimSpace(string(adj)) != "0" {
		_ = os.WriteFile(file, []byte("0"), 0)
	}
}

// ordinaryLimits are what systemd gives a service, for the limits that the daemon's unit lifts.
var ordinaryLimits = map[int]uint64{unix.RLIMIT_RTPRIO: 0, unix.RLIMIT_MEMLOCK: 8 << 20}

// limit lowers the resource limits that a child has inherited. They would otherwise also apply to its unprivileged workers.
func limit(pid int) {
	for resource, most := range ordinaryLimits {
		var l unix.Rlimit
		if unix.Getrlimit(resource, &l) == nil && l.Max > most {
			_ = unix.Prlimit(pid, resource, &unix.Rlimit{Cur: min(l.Cur, most), Max: most}, nil) // an error says that it has ended
		}
	}
}
