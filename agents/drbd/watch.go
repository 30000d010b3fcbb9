package drbd

import (
	"bufio"
	"context"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// Watch implements resources.Watcher. It returns true as soon as DRBD reports a change, such as a lost connection, or the
// cluster finds that a primary's peer is off, or that a standby's has gone on alone. It must never change DRBD.
// The state may have changed since the last monitor, and no event would report that.
// So Watch begins by updating the promotion score and, on a primary that is in sync, removing
// the fencing constraint.
func (a *Agent) Watch(ctx context.Context, op resources.Op) (noticed bool) {
	defer func() {
		if !noticed { // without events, wait: the regular monitors still run
			<-ctx.Done()
		}
	}()
	m, err := a.read(ctx, op)
	if err != nil {
		return false
	}
	cmd := exec.CommandContext(ctx, m.Setup, "events2", m.name)
	cmd.Env, cmd.Dir, cmd.WaitDelay = environment, "/", time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		return false
	}
	defer cmd.Wait()
	defer cmd.Cancel()
	lines, first := bufio.NewScanner(out), strings.Builder{}
	for lines.Scan() {
		first.WriteString(lines.Text() + "\n")
		if lines.Text() == "exists -" { // the end of the initial state; events follow
			break
		}
	}
	s, err := parse(first.String())
	if err != nil {
		return false
	}
	if s.Up {
		m.reviseTrust(s) // only for the score; the monitor saves it
		m.updateScore(ctx, s)
	}
	if s.Promoted() {
		m.unfenceIfInSync(ctx, s)
	}
	var awaitCluster func(context.Context) bool
	switch {
	case m.cfg.NodeDown != nil && s.writesToPeer():
		awaitCluster = m.awaitDeadPeer
	case m.hasUnpublishedBreak(s): // a monitor tries again, since a confirmation must say what it would lose
		awaitCluster = func(ctx context.Context) bool { return retry.Sleep(ctx, clusterTimeout) }
	case m.mayBeLeftBehind(s):
		awaitCluster = func(ctx context.Context) bool { return m.awaitLeftBehind(ctx, s) }
	default:
		return awaitChange(lines)
	}
	watching, stop := context.WithCancel(ctx)
	fromCluster := make(chan bool)
	go func() {
		found := awaitCluster(watching)
		out.Close() // ends awaitChange
		fromCluster <- found
	}()
	changed := awaitChange(lines)
	stop()
	return <-fromCluster || changed
}

// awaitChange returns true at DRBD's next event other than the call of a handler, and false if the events end first.
func awaitChange(lines *bufio.Scanner) bool {
	for lines.Scan() {
		if f := strings.Fields(lines.Text()); len(f) > 1 && f[1] != "helper" {
			return true
		}
	}
	return false
}
