package mysql

import (
	"context"
	"slices"

	"systole/agents/nofollow"
)

// The next step of a move waits until every instance has answered a notification. So an instance does only what is urgent, and
// leaves the rest, and every failure, to its monitor.

func (r *replica) notified(ctx context.Context) {
	task := r.taskOfNotification()
	if task == nil || r.starting() || r.diagnosis.Hung() {
		return
	}
	r.answerWithin = briefly
	var err error
	if r.dialect, err = r.monitor(ctx); err == nil {
		err = task(ctx)
	}
	if err != nil {
		r.log.Info("a notification is left to the next monitor", "op", r.op.Meta["notify_operation"], "reason", err.Error())
	}
}

// taskOfNotification is nil if this instance has nothing to do.
func (r *replica) taskOfNotification() func(context.Context) error {
	named := func(list string) bool { return slices.Contains(r.notifyList(list), r.op.Node) }
	primary := (named("promoted") || named("master")) && !named("demote")
	after, operation := r.op.Meta["notify_type"] == "post", r.op.Meta["notify_operation"]
	switch {
	case named("promote"): // the promotion does all
	case primary && after:
		return func(ctx context.Context) error {
			r.watchOver(ctx)
			return nil
		}
	case primary && operation == "stop":
		return r.releaseMembers
	case after && operation == "promote":
		return r.followSoon
	case operation == "promote" && !named("demote"):
		return r.prepareToBeAsked
	}
	return nil
}

// newsFile asks [Agent.Watch] for a monitor.
func (s server) newsFile() string { return s.pidfile + ".news" }

// followSoon leaves the turn to a new primary to a monitor, for which that primary's address does not wait.
func (r *replica) followSoon(ctx context.Context) error {
	if !r.supervised(ctx) {
		return r.follow(ctx)
	}
	return nofollow.Replace(r.newsFile(), nil, 0o600)
}

// releaseMembers goes on alone if all members are about to be stopped, so that no commit waits for their shutdown.
func (r *replica) releaseMembers(ctx context.Context) error {
	notes, _, err := r.notes(ctx)
	note := notes[r.op.Node]
	stays := func(m Member) bool { return !slices.Contains(r.notifyList("stop"), m.Node) }
	if len(note.With) == 0 || slices.ContainsFunc(note.With, stays) {
		return err
	}
	note.With = nil
	if err := r.keep(ctx, note); err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	return c.turn(ctx, waits, false)
}

// prepareToBeAsked keeps a promotion from fetching stray transactions that no monitor has seen yet.
func (r *replica) prepareToBeAsked(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*briefly)
	defer cancel()
	r.refreshAccounts(ctx)
	c := r.local()
	defer c.Close()
	if err := r.settleStrays(ctx, c); err != nil || r.marked() == "" {
		return err
	}
	return r.tellMark(ctx, true, nil)
}
