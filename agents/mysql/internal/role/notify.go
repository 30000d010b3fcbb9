package role

import (
	"context"
	"slices"

	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file handles the clone's notifications. A switchover waits until every instance has answered them, so an
// instance does only what is urgent, and leaves the rest, and every failure, to its monitor.

func (o *Operation) notify(ctx context.Context) {
	task := o.taskOfNotification()
	if task == nil || o.Starting() || o.server.Diagnosis.Hung() {
		return
	}
	o.server.AnswerWithin = timing.ShortWait
	var err error
	if o.server.Dialect, err = o.server.Ping(ctx); err == nil {
		err = task(ctx)
	}
	if err != nil {
		o.log.Info("a notification is left to the next monitor", "op", o.op.Meta["notify_operation"], "reason", err.Error())
	}
}

// taskOfNotification returns what this instance has to do for the notification, or nil.
func (o *Operation) taskOfNotification() func(context.Context) error {
	named := func(list string) bool { return slices.Contains(o.attrs.NotifyList(list), o.op.Node) }
	primary := (named("promoted") || named("master")) && !named("demote")
	after := o.op.Meta["notify_type"] == "post"
	operation := o.op.Meta["notify_operation"]
	switch {
	case named("promote"): // this node is being promoted, and the promote operation does the work
	case primary && after: // update the list of acknowledging replicas
		return func(ctx context.Context) error {
			o.monitor(ctx)
			return nil
		}
	case primary && operation == "stop": // replicas are about to be stopped
		return o.primary.ReleaseMembers
	case after && operation == "promote":
		return o.followSoon
	case operation == "promote" && !named("demote"):
		return o.prepareAsSource
	}
	return nil
}

// followSoon requests a monitor, which will follow the new primary without delaying its virtual IP. Outside a daemon,
// it follows at once.
func (o *Operation) followSoon(ctx context.Context) error {
	if !o.supervised(ctx) {
		return o.follow(ctx)
	}
	return nofollow.Replace(o.files.monitorRequestFile(), nil, 0o600)
}

// prepareAsSource runs before another node's promotion, which may fetch from here. It removes or flags errant transactions.
func (o *Operation) prepareAsSource(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*timing.ShortWait)
	defer cancel()
	o.peers.RefreshAccounts(ctx)
	c := o.server.Connect()
	defer c.Close()
	if err := o.strays.Settle(ctx, c); err != nil || o.server.Flaw() == "" {
		return err
	}
	return o.attrs.WriteFlawed(ctx, true, nil)
}
