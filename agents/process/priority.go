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

// urgentNice goes before everything ordinary, and after what keeps the node alive.
const urgentNice = -10

// begin starts a command with the scheduling every other service has, or a higher one: the
// daemon may run real-time, niced up, without limits and spared by the OOM killer, and services must not
// inherit that.
//
// No thread of a real-time daemon is ever ordinary. Go's runtime waits for a thread that scans a stack or forks by yielding
// the processor, and a real-time thread yields only to others like it: machines with one processor stood still for a second.
// So the child is real-time too until its program begins. There it is held until it has been lowered: otherwise it could go before
// the thread that does that, and what it began meanwhile would stay real-time.
func (c Command) begin(ctx context.Context, cmd *exec.Cmd) error {
	if c.Alike {
		return cmd.Start()
	}
	runtime.LockOSThread() // only the thread that began a held child can let it go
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
		defer unix.PtraceDetach(pid) // an error says that it was killed
	} else if c.Service { // the next best thing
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

// privileged tells whether this thread may have something that a child must lose before it begins children of its own.
func privileged() bool {
	mine, err := unix.SchedGetAttr(0, 0)
	return os.Geteuid() == 0 || err == nil && mine.Policy != unix.SCHED_NORMAL
}

// hold starts a command that waits before its program's first instruction. After an error it can be started in another way.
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

// grantsPrivileges tells whether a program is set-uid or set-gid, or has capabilities.
func grantsPrivileges(program string) bool {
	if _, err := unix.Getxattr(program, "security.capability", nil); err == nil {
		return true
	}
	info, err := os.Stat(program)
	return err != nil || info.Mode()&(os.ModeSetuid|os.ModeSetgid) != 0
}

// startReset starts a command that the kernel makes ordinary at its birth. On a busy machine with one processor the daemon
// may have to wait some 100 ms for that.
func startReset(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, as not everybody may take the flag back
		if mine, err := unix.SchedGetAttr(0, 0); err == nil {
			mine.Flags |= unix.SCHED_FLAG_RESET_ON_FORK
			_ = unix.SchedSetAttr(0, mine, 0) // always permitted
		}
		started <- cmd.Start()
	}()
	return <-started
}

// prioritize sets what a child has inherited. It follows the fork by microseconds, before the program has
// begun a child of its own. What is not permitted stays as it is.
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

// limit lowers the limits that a child has inherited: they would hold for workers that have given up root, too.
func limit(pid int) {
	for resource, most := range ordinaryLimits {
		var l unix.Rlimit
		if unix.Getrlimit(resource, &l) == nil && l.Max > most {
			_ = unix.Prlimit(pid, resource, &unix.Rlimit{Cur: min(l.Cur, most), Max: most}, nil) // an error says that it has ended
		}
	}
}
