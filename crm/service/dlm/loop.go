package dlm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/controld"
	"systole/agents/controld/kernel"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/service/lockspace"
)

// This file is the control loop: it reads the replicated log and the kernel, and executes the step that lockspace.Next returns.
// It must never act while a two-node cluster is split (Snapshot.Apart), because the CIB is then a private copy that may be discarded.

const (
	// retryAfter is the pause after a step that has failed, and the longest wait for an entry to come back from the log.
	retryAfter = 250 * time.Millisecond
	// The kernel is polled, because it sends no event when a recovery ends, and reports GFS2's withdrawal after an error only late.
	roundPollInterval, idlePollInterval = 50 * time.Millisecond, time.Second
	// mountTimeout is how long a mount may wait without any progress. A waiting mount cannot be killed, so it must be
	// refused before a start with the default timeout expires.
	mountTimeout = 15 * time.Second

	attrTerminate = "terminate" // the node attribute by which a node asks to be fenced
)

type loop struct {
	*Service
	node    Node
	now     loopState // what the current step is based on
	text    string    // now.record as it is stored in the CIB
	fencing fencingSetup

	events       *kernel.Events // nil until controld runs here
	readers      sync.WaitGroup
	memory       map[string]lockspace.Memory // by lockspace
	mounting     map[string]time.Time        // when each pending mount began, by lockspace
	lastReport   string                      // the last text passed to report
	lastReportAt time.Time
}

func (l *loop) run(ctx context.Context) {
	defer func() {
		if l.events != nil {
			l.events.Close()
			l.readers.Wait()
		}
	}()
	for ctx.Err() == nil {
		var pause time.Duration
		if snap := l.node.Store().Snapshot(); !snap.Apart {
			var err error
			pause, err = l.step(ctx, snap.CIB)
			l.recordOutcome(err)
			if err != nil {
				pause = retryAfter
			}
		}
		if pause >= 0 {
			l.waitForChange(ctx, pause)
		}
	}
}

// step executes one step. It returns the longest wait before the next: 0 means until something changes, and -1 no wait.
func (l *loop) step(ctx context.Context, c *cib.CIB) (time.Duration, error) {
	if err := errors.Join(l.readLog(c), l.readKernel()); err != nil {
		return 0, err
	}
	l.publish()
	step := lockspace.Next(l.now.record, l.now.facts)
	switch step.Verb {
	case lockspace.None:
		return l.pollInterval(), nil
	case lockspace.Write, lockspace.Fence:
		l.propose(ctx, c, step)
		return retryAfter, nil
	}
	l.cfg.Log.Debug("step", "action", step.Verb, "lockspace", step.Space, "round", step.Round, "members", step.Members, "peer", step.Node.ID)
	if err := l.act(step); err != nil {
		return 0, fmt.Errorf("the step \"%s\" failed in the kernel's lock manager: %w", step.Verb, err)
	}
	l.memory[step.Space] = step.After(l.memory[step.Space])
	l.report(ctx, step.Why)
	return -1, nil
}

// recordOutcome publishes the error of a step, or the end of an error, for the monitor of the resource agent controld.
func (l *loop) recordOutcome(err error) {
	if err != nil && l.now.fault == nil {
		l.cfg.Log.Warn("lock management for GFS2 failed on this node; retrying", "err", err)
		l.now.faultSince = time.Now()
	}
	if err != nil || l.now.fault != nil {
		l.now.fault = err
		l.publish()
	}
}

func (l *loop) publish() { l.published.Store(new(l.now)) }

// pollInterval returns how soon the kernel must be read again, or 0 if it has no lockspaces.
func (l *loop) pollInterval() (pause time.Duration) {
	for _, local := range l.now.facts.Local {
		if l.now.record.Space(local.Name).Stage(l.now.facts.KernelID) == lockspace.Stopped && !local.IsStopped {
			return roundPollInterval
		}
		pause = idlePollInterval
	}
	return pause
}

// waitForChange returns when something has changed that the next step depends on, or after a pause that is not 0.
func (l *loop) waitForChange(ctx context.Context, pause time.Duration) {
	var timeout <-chan time.Time
	if pause > 0 {
		timeout = time.After(pause)
	}
	for {
		snap := l.node.Store().Snapshot()
		if !snap.Apart && l.inputsDiffer(snap.CIB) {
			return
		}
		select {
		case <-snap.Next:
			continue
		case <-l.wakeup:
		case <-timeout:
		case <-ctx.Done():
		}
		return
	}
}

// inputsDiffer reports whether c has another lockspace record, configuration or node state than the last step was based on.
func (l *loop) inputsDiffer(c *cib.CIB) bool {
	return command.Lockspaces(c) != l.text || c.Configuration() != l.fencing.config || !maps.Equal(l.fencing.machines(c), l.now.facts.Machines)
}

// readLog updates the record and the facts about the nodes from the CIB.
func (l *loop) readLog(c *cib.CIB) error {
	if c.Configuration() != l.fencing.config {
		l.fencing = readFencing(c)
		l.now.rideOut = options.Read(c.Configuration(), time.Now()).RideOut()
	}
	f := &l.now.facts
	f.Name, f.Addr = l.cfg.Name, l.cfg.Addr
	f.Machines = l.fencing.machines(c)
	f.ControldStarting = l.starting.Load() > 0
	f.MountBlocker = ""
	if err := l.fencing.blocker(); err != nil {
		f.MountBlocker = err.Error()
	}
	l.text = command.Lockspaces(c)
	record, err := lockspace.Parse(l.text)
	if err != nil {
		return err
	}
	if record.Version != l.now.record.Version {
		l.now.changed = time.Now()
	}
	l.now.record = record
	return nil
}

// readKernel updates the facts about the kernel. It leaves the kernel alone unless controld is in use on this machine.
func (l *loop) readKernel() (err error) {
	f := l.now.facts
	if f.Boot == "" {
		if f.Boot, err = kernel.BootID(); err != nil {
			return err
		}
	}
	f.KernelID, f.Comms, f.Local = 0, nil, nil
	inUse := f.ControldStarting || l.now.record.NodeOf(f.Name, f.Boot).ID != 0
	if !inUse {
		self, err := controld.Running()
		if err != nil {
			return err
		}
		inUse = self != 0
	}
	if inUse {
		if f.KernelID, f.Comms, err = kernel.Comms(); err == nil {
			f.Local, err = l.readSpaces()
		}
	}
	if err == nil {
		l.now.facts = f
	}
	return err
}

// readSpaces returns the kernel's lockspaces, and drops the memory of those that are gone.
func (l *loop) readSpaces() (all []lockspace.Local, err error) {
	if l.events == nil {
		if l.events, err = kernel.Listen(func() { wake.Nudge(l.wakeup) }); err != nil {
			return nil, err
		}
		l.readers.Go(l.events.Run)
	}
	waits := l.events.Waits()
	spaces, err := kernel.Spaces()
	if err != nil {
		return nil, err
	}
	memory, mounting := map[string]lockspace.Memory{}, map[string]time.Time{}
	for _, s := range spaces {
		state, err := s.State()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		name := string(s)
		local := lockspace.Local{Name: name, HasID: state.ID != 0, HasMembers: len(state.Members) > 0, Recovered: state.Recovered, Withdrawn: state.Withdrawn,
			Mounting: waits[s] == kernel.Mount, Unmounting: waits[s] == kernel.Unmount, Memory: l.memory[name]}
		memory[name] = local.Memory
		if local.Mounting {
			mounting[name] = cmp.Or(l.mounting[name], time.Now())
			local.MountOverdue = min(time.Since(mounting[name]), time.Since(l.now.changed)) > mountTimeout
		}
		all = append(all, local)
	}
	l.memory, l.mounting = memory, mounting
	return all, nil
}

// act executes a step that changes the kernel's state.
func (l *loop) act(step lockspace.Step) error {
	space := kernel.Space(step.Space)
	switch step.Verb {
	case lockspace.Configure:
		return kernel.Configure(l.cfg.Cluster, step.Node.ID, step.Node.Addr)
	case lockspace.AddComm:
		return kernel.AddComm(step.Node.ID, step.Node.Addr)
	case lockspace.RemoveComm:
		return kernel.RemoveComm(step.Node.ID)
	case lockspace.Prepare:
		if err := space.Forget(); err != nil {
			return err
		}
		return space.SetID(lockspace.ID(step.Space))
	case lockspace.Stop:
		return space.Stop()
	case lockspace.Start:
		return space.Start(step.Members)
	case lockspace.Admit:
		return l.events.Answer(space, 0)
	case lockspace.Refuse:
		return l.events.Answer(space, unix.ENOLCK)
	case lockspace.Release:
		if err := errors.Join(space.Forget(), space.SetID(0)); err != nil {
			return err
		}
		return l.events.Answer(space, 0)
	}
	panic("no action is defined for the step " + step.Verb)
}

// propose makes one attempt to write a step to the replicated log. The next step reads the log, whatever the outcome.
func (l *loop) propose(ctx context.Context, c *cib.CIB, step lockspace.Step) {
	ctx, cancel := context.WithTimeout(ctx, slowThreshold)
	defer cancel()
	if step.Verb == lockspace.Fence {
		l.report(ctx, step.Why+"; that node is therefore asking to be fenced")
		e := command.OwnEntry(command.KindAttrs, l.cfg.Name, time.Now())
		e.Attrs = &command.Attrs{Node: l.cfg.Name, Changes: []command.AttrChange{{Name: attrTerminate, Value: "true"}, {Name: command.AttrTerminateFor, Value: step.Why}}}
		l.commit(ctx, e)
		return
	}
	if step.Space != "" { // this node would be the lockspace's first member
		if err := l.checkNotMountedElsewhere(ctx, c, step.Space); err != nil {
			l.report(ctx, fmt.Sprintf("the mount of %s on %s is waiting: %v", step.Space, l.cfg.Name, err))
			return
		}
	}
	e := command.OwnEntry(command.KindCIB, l.cfg.Name, time.Now())
	e.Change = command.SetLockspaces(step.Record.Version, step.Record.String())
	if l.commit(ctx, e) {
		l.report(ctx, step.Why)
	}
}

func (l *loop) commit(ctx context.Context, e command.Entry) bool {
	reply, err := l.node.Propose(ctx, e)
	l.now.facts.ProposeFailed = err != nil
	if err = cmp.Or(err, reply.Err()); err != nil {
		l.cfg.Log.Debug("an entry was not written", "kind", e.Kind, "err", err)
	}
	return err == nil
}

// report writes a warning to the daemon's log and the cluster's events. It skips "", and a repetition within a minute.
func (l *loop) report(ctx context.Context, text string) {
	if text != "" && (text != l.lastReport || time.Since(l.lastReportAt) > time.Minute) {
		l.lastReport, l.lastReportAt = text, time.Now()
		l.cfg.Log.Warn("GFS2", "reason", text)
		l.node.Remember(ctx, command.Told{Kind: string(api.EventResource), Time: time.Now(), Warning: true, Text: text, Nodes: []string{l.cfg.Name}})
	}
}
