package node

import (
	"context"

	"systole/crm/alerts"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/fencing"
)

// This file carries out the controller's order to fence a node, after checking that the DC may do that.

// fence fences a node and hands the outcome to the controller as an event.
func (d *driver) fence(f controller.Fence) {
	term := d.term
	answers := command.RecordOf(d.n.CIB(), f.Target).Online // the node answers: it is fenced for another reason than silence
	d.wait.Go(func() {
		e := fencing.Event{Target: f.Target, Action: f.Action, Client: "systoled", Origin: d.n.cfg.Name, Reason: f.Reason}
		done := controller.FenceDone{Target: f.Target, Transition: f.Transition, Action: f.ID, On: f.Action == "on", By: alerts.By(e)}
		if !done.On && !d.mayFence(term, f.Target, answers) {
			if term.Err() == nil {
				done.Reason, done.Answers = f.Target+" answers again", true
				d.post(done)
			}
			return
		}
		run, _, err := d.n.fenceNode(term, e, fencing.Request{Target: f.Target, Action: f.Action, Timeout: f.Timeout, Delay: f.Delay})
		if term.Err() != nil {
			return
		}
		done.OK, done.Run = err == nil, run.incarnation
		if err != nil {
			done.Reason = err.Error()
		}
		d.post(done)
	})
}

// mayFence says whether this DC may fence the target. It waits as long as the DC hears only a minority of the voters. The
// DC lease proves that a majority is alive. So if the DC does not hear them, the fault is its own: its machine
// hangs, or a firewall drops its datagrams. Such a DC would fence one healthy node after the other. A target that answers
// is fenced because it could not stop a resource, or because somebody asked for it; its beats do not prevent that.
func (d *driver) mayFence(term context.Context, target string, answers bool) bool {
	if !d.n.hearsMinority() {
		if !command.RecordOf(d.n.CIB(), target).Seen {
			return d.n.stillSilent(term, target, arrival) // its daemon may be starting
		}
		if answers || !d.n.doubtful(target) || d.n.cfg.rules.noDoubt {
			return true
		}
		d.n.log.Info("asking once more before fencing: several nodes fell silent at once, or this DC was late", "target", target)
		return d.n.stillSilent(term, target, d.n.cfg.Timing.DetectWithin)
	}
	d.n.log.Warn("not fencing yet: this DC does not hear a majority of the voters, although they are alive; check whether a firewall blocks UDP here, or this machine is overloaded", "target", target)
	for few := true; few; {
		few = d.n.hearsMinority()
		// After a majority is heard, wait for one more detect-within: the first beats of the others may be on their way.
		if !sleep(term, d.n.cfg.Timing.DetectWithin) {
			return false
		}
		few = few || d.n.hearsMinority()
	}
	return answers || d.n.silent(target)
}

// hearsMinority says whether the DC has heard less than a majority of the voters in the last half of detect-within. It
// is half for this reason: if all datagrams stop, the last beats of all nodes came at nearly the same time. When the
// first node has been silent for the whole detect-within, the others must already count as silent here. A
// healthy node would have to lose four beats in a row for that.
func (n *Node) hearsMinority() bool {
	return !n.store.Voters().Met(func(voter string) bool {
		return voter == n.cfg.Name || !n.silentFor(voter, n.cfg.Timing.DetectWithin/2)
	})
}
