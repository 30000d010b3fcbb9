package node

import (
	"context"
	"time"

	"systole/crm/lease"
	"systole/resources/executor"
)

// This file is for the case that the daemon is dead when the node's lease ends, and no other has been started. DESIGN.md
// says how its deputy, another process, takes its place.

// LeaveAlone tells the deputy to stop nothing.
const LeaveAlone time.Duration = -1

// instruct tells the deputy what it cannot read in the executor's record: by how much the stops have less time now than when
// the resources were started. So a start needs no word to the deputy.
func (n *Node) instruct() {
	if n.cfg.Deputy == nil {
		return
	}
	if voters := n.store.Voters(); n.departure.at(announced) || len(voters) == 1 && voters.Has(n.cfg.Name) {
		n.cfg.Deputy(LeaveAlone) // the DC knows what is left here, or nobody else can be DC
		return
	}
	active := n.exec.Active()
	n.cfg.Deputy(n.cfg.patience(active, nil) - n.cfg.patience(active, n.defined(n.CIB())))
}

// lookAgain bounds the wait for the end of the lease: timers stand still while the machine is suspended, the lease does not.
const lookAgain = 250 * time.Millisecond

// StandIn is what a deputy does when its daemon is dead: it waits for the end of the lease, and then does what the node has
// promised for that moment. It returns when that is done. less is what Config.Deputy was told last. Of c it needs Name,
// Timing, Clock, Log, Right, Harmless, and what belongs to the executor.
func StandIn(ctx context.Context, c Config, less time.Duration) error {
	kept, ok := c.Right.Load()
	if c.rules.deserted || !ok || kept.End == 0 || kept.Policy.Keeps() || less == LeaveAlone {
		return nil
	}
	for left := kept.End - c.Clock(); left > 0; left = kept.End - c.Clock() {
		if !sleep(ctx, min(left, lookAgain)) {
			return context.Cause(ctx)
		}
		if now, _ := c.Right.Load(); now.Incarnation != kept.Incarnation || now.End > kept.End {
			return nil // a daemon of an earlier release, which has no deputies, has taken over; it may have done so before the first look
		}
	}
	c.Log.Warn("the daemon is dead, and its node's lease has ended: the deputy acts in its place")
	r := &right{clock: c.Clock, lease: lease.NewNodeLease(c.Timing, c.Name, kept.Incarnation, lease.Record{})}
	r.lease.Adopt(kept.End, kept.Usual, kept.Policy)
	exec := executor.New(executor.Config{
		Node: c.Name, Incarnation: incarnationText(kept.Incarnation), Lookup: c.Lookup, Lease: r, State: c.State, Log: c.Log, Outlived: c.Outlived, Kill: c.Kill,
		Sink: func(ctx context.Context, _ []executor.Report) error { // the next daemon delivers them
			<-ctx.Done()
			return context.Cause(ctx)
		},
	})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- exec.Run(ctx) }()
	k := &keeper{log: c.Log, clock: c.Clock, right: r, exec: exec, patience: func() time.Duration {
		all := c.patience(exec.Active(), nil)
		return min(all, max(all-less, 1)) // 0 would be for ever
	}}
	for !k.act(ctx) {
		select {
		case err := <-ended:
			return err
		case <-time.After(k.pause()):
		}
	}
	cancel()
	return <-ended
}
