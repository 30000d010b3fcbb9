package filesystem

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/proc"
)

// stop unmounts the configured file system, and verifies that the kernel has released it.
func (a *Agent) stop(ctx context.Context, c config) error {
	if _, err := a.locate(ctx, &c); err != nil { // resolves c.dir, which checkPendingMount looks for in mount commands
		return err
	}
	if err := c.checkPendingMount(ctx); err != nil {
		return err
	}
	unmounted := false
	for {
		p, err := a.locate(ctx, &c)
		switch {
		case err != nil:
			return err
		case p.state == unreachable:
			return fmt.Errorf("%s; unmount that first", p.why)
		case p.state == absent, p.state == foreign: // somebody else's mount is left alone
			if c.kind() == onBlock {
				return a.checkReleased(ctx, c, unmounted)
			}
			return nil
		}
		if err := a.escalation(ctx, c).run(ctx, p.Mount); err != nil {
			return err
		}
		unmounted = true
	}
}

// checkReleased fails if the file system is still in use in this kernel: through a bind mount, an overlay or another
// namespace. If this stop has unmounted it, it also waits for open files that a lazy unmount has left.
func (a *Agent) checkReleased(ctx context.Context, c config, unmounted bool) error {
	d, err := c.find(ctx)
	if errors.Is(err, errNoDevice) {
		return nil
	}
	if err != nil {
		return err
	}
	t, err := mounts.Read()
	if err != nil {
		return err
	}
	if others := t.Of(d.dev); d.dev != "" && len(others) > 0 {
		return fmt.Errorf("%s is not mounted on its configured directory %s, but it is still mounted on %s: unmount it there", c.device, c.dir, others[0].Point)
	}
	wasBusy := false
	if unmounted {
		if _, err = a.inChild(ctx, "claim", d.path); err == nil {
			return nil // the exclusive open succeeded, so no namespace has the device mounted
		}
		wasBusy = errors.Is(err, unix.EBUSY)
	}
	if who := inNamespaces(d.dev); who != "" {
		return fmt.Errorf("%s is not mounted on %s, but it is still mounted in another mount namespace%s: unmount it there, or kill those processes", c.device, c.dir, who)
	}
	if !unmounted && overlays(t, c.dir, nil) == nil {
		return nil
	}
	tick := time.NewTicker(releasePoll)
	defer tick.Stop()
	for ; ; wasBusy = true {
		_, err = a.inChild(ctx, "claim", d.path)
		_, refused := errors.AsType[unix.Errno](err)
		unanswered := err != nil && !refused // as when the stop times out during the call
		busy := errors.Is(err, unix.EBUSY) || wasBusy && unanswered
		if !busy {
			return nil // the device is free, or gave an error other than the EBUSY of a mounted device
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s has been unmounted from %s, but the kernel is still using the device", c.device, c.dir)
		case <-tick.C:
		}
	}
}

// releasePoll is the pause between two checks. The last reference to a device is usually dropped within milliseconds.
const releasePoll = 50 * time.Millisecond

// escalation is the schedule of an unmount: which measures it may take against a busy mount, and from when on.
type escalation struct {
	agent   *Agent
	dir     string
	mayKill bool      // processes in the way may be ended
	lazy    bool      // a network file system, which may be unmounted lazily
	kill    time.Time // when SIGKILL replaces SIGTERM
	force   time.Time // when the unmount of a network file system is forced
	giveUp  time.Time // when the stop fails
	last    time.Time // the latest time to which a slow search may postpone kill and giveUp
}

// The times of an escalation. Without fast_stop, fractions of the stop's timeout apply instead of the first two.
const (
	fastGrace  = time.Second     // between TERM and KILL
	fastGiveUp = 5 * time.Second // from the beginning
	longest    = 30 * time.Second
	forceGrace = time.Second // for MNT_FORCE, which may hang too
	// busyPoll is the pause between two attempts when there is no process to wait for.
	busyPoll = 200 * time.Millisecond
	// finalReserve is the part of the timeout that is kept for the last steps, after giveUp.
	finalReserve = 3 * time.Second
)

func (a *Agent) escalation(ctx context.Context, c config) escalation {
	now := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = now.Add(longest)
	}
	whole := deadline.Sub(now)
	l := escalation{agent: a, dir: c.dir, mayKill: c.force, lazy: c.kind() == onNetwork,
		kill: now.Add(min(whole/3, longest)), force: now.Add(whole / 2), giveUp: deadline.Add(-min(finalReserve, whole/4))}
	l.last = l.giveUp
	if c.fast {
		l.kill, l.force = now.Add(min(fastGrace, whole/3)), now.Add(min(2*fastGrace, whole/2))
		l.giveUp = now.Add(min(fastGiveUp, 3*whole/4))
	}
	if a.cfg.Lease != nil && a.cfg.Lease.Remaining() <= 0 {
		l.kill, l.force = now, now
	}
	return l
}

// run unmounts m. While it is busy, it signals the processes that use it, first with SIGTERM and then with SIGKILL. A
// network file system is finally forced and detached. A slow step never causes SIGKILL to be skipped, unless ctx ends.
// The error names the processes that remain.
func (l escalation) run(ctx context.Context, m mounts.Mount) error {
	sent, killed := map[int]unix.Signal{}, false
	for {
		err := l.unmount(ctx, m, 0)
		if !errors.Is(err, unix.EBUSY) && !errors.Is(err, errHangs) {
			return err
		}
		users := l.users(ctx)
		now := time.Now()
		switch {
		case !l.mayKill:
			return l.busyError(m, users)
		case l.lazy && now.After(l.force):
			l.signal(users, unix.SIGKILL, sent)
			return l.abandon(ctx, m)
		case killed && now.After(l.giveUp) || ctx.Err() != nil:
			return l.busyError(m, users)
		}
		signal, until := unix.SIGTERM, l.kill
		if !now.Before(l.kill) {
			signal, until, killed = unix.SIGKILL, latest(l.giveUp, now.Add(fastGrace)), true
		}
		if l.signal(users, signal, sent) == 0 { // no new process to wait for: the kernel or a spared process holds the mount
			until = now.Add(busyPoll)
		}
		awaitExit(ctx, users, until)
	}
}

// users finds the processes that use the mount. The search can be slow, so its time is added to the deadlines.
func (l *escalation) users(ctx context.Context) []mounts.User {
	began := time.Now()
	overdue := !began.Before(l.kill)
	users, _ := mounts.LikelyUsers(ctx, l.dir) // the caller checks ctx too
	if len(users) == 0 && overdue && !l.lazy && ctx.Err() == nil {
		users = mounts.Users(l.dir)
	}
	took := time.Since(began)
	if !overdue {
		l.kill = earliest(l.kill.Add(took), l.last)
	}
	if len(users) > 0 {
		l.giveUp = earliest(l.giveUp.Add(took), l.last)
	}
	return users
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// unmount unmounts everything inside or on top of m, and then m. It rereads the mount table before each step, because one
// unmount may remove other mounts too, and their paths would then lead elsewhere. For a network file system, an ordinary
// unmount is abandoned at l.force.
func (l escalation) unmount(ctx context.Context, m mounts.Mount, flags int) error {
	if l.lazy && flags == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, latest(l.force, time.Now().Add(busyPoll)))
		defer cancel()
	}
	var tried mounts.Mount
	var failed error
	for {
		t, err := mounts.Read()
		if err != nil {
			return err
		}
		left := t.Unmounts(m)
		switch cover, covered := t.Cover(m); {
		case len(left) == 0: // also if an unmount that was given up has come to its end meanwhile
			return nil
		case covered:
			return fmt.Errorf("%s is hidden by a later mount of %s on %s; unmount the later mount first", l.dir, cover.Source, cover.Point)
		case failed != nil && left[0].ID == tried.ID:
			return failed
		}
		tried = left[0]
		_, failed = l.agent.inChild(ctx, "unmount", strconv.Itoa(flags), tried.Point)
	}
}

// abandon forces the unmount of a network file system: pending requests to its server fail (MNT_FORCE), and if it is
// still busy, it is detached (MNT_DETACH).
func (l escalation) abandon(ctx context.Context, m mounts.Mount) error {
	l.agent.cfg.Log.Warn("the file server is not responding, or processes that use the mount will not exit: forcing the unmount", "dev", m.Source, "dir", l.dir)
	first, cancel := context.WithTimeout(ctx, forceGrace)
	defer cancel()
	if err := l.unmount(first, m, unix.MNT_FORCE); err == nil {
		return nil
	}
	return l.unmount(ctx, m, unix.MNT_DETACH)
}

// signal sends s to each process that has not had it yet, records that in sent, and returns how many got it. It spares this
// process, its ancestors and init.
func (l escalation) signal(users []mounts.User, s unix.Signal, sent map[int]unix.Signal) (n int) {
	spared := ancestors()
	for _, u := range users {
		if slices.Contains(spared, u.PID) || sent[u.PID] == s {
			continue
		}
		h, err := proc.Open(u.PID)
		if err != nil {
			continue // gone
		}
		l.agent.cfg.Log.Warn("killing a process that blocks the unmount", "dir", l.dir, "process", u.String(), "signal", unix.SignalName(s))
		if h.Signal(s) == nil {
			sent[u.PID] = s
			n++
		}
		if s == unix.SIGTERM {
			if atPrompt(u.Process) {
				_ = h.Signal(unix.SIGHUP) // KILL follows if this fails
			}
			_ = h.Signal(unix.SIGCONT) // a suspended editor handles no signal
		}
		h.Close()
	}
	return n
}

// atPrompt recognises an interactive shell, which ignores TERM. Nothing else gets HUP: a script would skip its cleanup, and a server would reload.
func atPrompt(p proc.Process) bool {
	_, arguments, _ := strings.Cut(p.Command, " ")
	runsScript := slices.ContainsFunc(strings.Fields(arguments), func(word string) bool { return word[0] != '-' })
	return !runsScript && slices.Contains([]string{"sh", "ash", "bash", "dash", "csh", "tcsh", "ksh", "mksh", "zsh", "fish"}, p.Name)
}

// ancestors returns the pids of this process, its ancestors and init.
func ancestors() (pids []int) {
	pids = []int{1}
	for pid := os.Getpid(); pid > 1 && len(pids) < 64; {
		pids = append(pids, pid)
		p, ok := proc.Find(pid)
		if !ok {
			break
		}
		pid = p.Parent
	}
	return pids
}

// awaitExit waits until the users have ended, or until a time.
func awaitExit(ctx context.Context, users []mounts.User, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	spared := ancestors()
	waited := false
	for _, u := range users {
		if slices.Contains(spared, u.PID) {
			continue
		}
		if h, err := proc.Open(u.PID); err == nil {
			waited = true
			h.Wait(ctx)
			h.Close()
		}
	}
	if !waited {
		<-ctx.Done()
	}
}

// maxNamed bounds the processes an error names.
const maxNamed = 5

// busyError returns the error for a busy mount, with the processes that use it.
func (l escalation) busyError(m mounts.Mount, users []mounts.User) error {
	if len(users) == 0 {
		return fmt.Errorf("%s on %s is busy, but no visible process is using it: look for an NFS export, a loop device, a swap file, or a process in another namespace", m.Source, l.dir)
	}
	var names []string
	for _, u := range users[:min(len(users), maxNamed)] {
		names = append(names, u.String())
	}
	if more := len(users) - maxNamed; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%s on %s is in use: %s", m.Source, l.dir, strings.Join(names, "; "))
}
