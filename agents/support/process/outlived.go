package process

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/resources"
)

// markName is the environment variable by which a later daemon finds the processes of an earlier daemon's operations.
// Unlike a file, it exists from the moment that the process does.
const markName = "SYSTOLE_OPERATION"

// mark returns the variable for a process that starts under ctx, as "SESSION:DEADLINE:MARK"; nil outside an operation. MARK
// ([resources.Mark]) identifies the resource. Children and services inherit the variable, so the operation's own process is
// recognized by being the leader of a process group in SESSION.
func mark(ctx context.Context) []string {
	name := resources.Mark(ctx)
	if name == "" {
		return nil
	}
	session, _ := unix.Getsid(0)
	left := resources.DefaultTimeout
	if end, bounded := ctx.Deadline(); bounded {
		left = time.Until(end)
	}
	return []string{fmt.Sprintf("%s=%d:%d:%s", markName, session, (proc.Uptime() + left).Milliseconds(), name)}
}

var marks proc.Memo[string]

// markOf returns the variable's value in a process; "" if it has none.
func markOf(pid int) string {
	value, _ := marks.Of(pid, func() (string, bool) {
		env, readable := proc.Environment(pid)
		return env.Get(markName), readable
	})
	return value
}

// parseMark reads the variable's value.
func parseMark(value string) (session int, end time.Duration, name string, ok bool) {
	f := strings.SplitN(value, ":", 3)
	if len(f) < 3 {
		return 0, 0, "", false
	}
	session, err := strconv.Atoi(f[0])
	millis, err2 := strconv.ParseInt(f[1], 10, 64)
	return session, time.Duration(millis) * time.Millisecond, f[2], err == nil && err2 == nil && f[2] != ""
}

// Outlived finds the processes of operations whose daemon has exited. The keys are the operations' marks, without
// prefix. Each function waits until the processes have exited, and kills them when the operation's time is over or ctx
// is done; its error is [ErrStuck]. A [Command.Lasting] process is waited for just as long, and then left running.
func Outlived(prefix string) map[string]func(ctx context.Context) error {
	found := map[string][]outlived{}
	for _, p := range proc.Select(leadsOnlyGroup) {
		pid := p.PID
		if !mayBeOperation(p, owner(pid)) {
			continue
		}
		value, _ := proc.Variable(pid, markName)
		session, end, name, ok := parseMark(value)
		name, ours := strings.CutPrefix(name, prefix)
		if p, alive := proc.Find(pid); ok && ours && alive && p.Session == session {
			found[name] = append(found[name], outlived{pid, value, end})
		}
	}
	waits := map[string]func(context.Context) error{}
	for name, ps := range found {
		waits[name] = func(ctx context.Context) error {
			for _, p := range ps {
				if err := p.wait(ctx); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return waits
}

// leadsOnlyGroup reports whether pid leads a process group but not a session. It is a cheap filter before [mayBeOperation].
func leadsOnlyGroup(pid int) bool {
	group, _ := unix.Getpgid(pid)
	return group == pid && proc.SessionOf(pid) != pid
}

// mayBeOperation reports whether another daemon's [Run] may have started p. A process of another user never counts: a
// service that runs as that user knows the mark, and could block its resource for ever.
func mayBeOperation(p proc.Process, owner int) bool {
	return p.Group == p.PID && p.Session != p.PID && p.Parent != os.Getpid() && owner == os.Geteuid()
}

// owner returns the user of a process; -1 when it has gone.
func owner(pid int) int {
	info, err := os.Stat(fmt.Sprint("/proc/", pid))
	if err != nil {
		return -1
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}

// outlived is the process of an earlier daemon's operation. Its mark tells it from a later process with the same pid.
type outlived struct {
	pid  int
	mark string
	end  time.Duration // the operation's deadline, on the clock of boottime
}

func (p outlived) wait(ctx context.Context) error {
	h, err := proc.Open(p.pid)
	if err != nil {
		return nil // it has ended
	}
	defer h.Close()
	if value, _ := proc.Variable(p.pid, markName); value != p.mark {
		return nil
	}
	timely, cancel := context.WithTimeout(ctx, p.end-proc.Uptime())
	defer cancel()
	if h.Wait(timely) {
		return nil
	}
	if lasting, _ := proc.Variable(p.pid, lastingName); lasting != "" {
		return nil
	}
	exited := make(chan struct{})
	go func() {
		h.Wait(context.WithoutCancel(ctx))
		close(exited)
	}()
	if !endGroup(p.pid, exited) {
		return fmt.Errorf("cannot kill process %d, which is left over from an operation that began before the daemon restarted: %w", p.pid, ErrStuck)
	}
	return nil
}
