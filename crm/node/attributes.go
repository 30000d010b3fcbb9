package node

import (
	"cmp"
	"context"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/node/attrs"
	"systole/crm/service/rpc"
)

// attributes reads and writes transient node attributes. Private values, and dampened ones whose write is delayed, are not in the
// CIB. The node that the attribute belongs to keeps them. The other nodes ask that owner, so all see the same values.
type attributes struct {
	name   string
	timing lease.Timing
	log    *slog.Logger
	store  replica
	cib    func() *cib.CIB
	mode   func() pair.Mode

	gateway *gateway

	mu    sync.Mutex
	table attrs.Table
	due   chan struct{} // wakes run: an attribute may have to be written earlier
}

// UpdateAttr implements apiserver.Backend.
func (a *attributes) UpdateAttr(ctx context.Context, u api.AttrUpdate) error {
	u.Node = cmp.Or(u.Node, a.name)
	if u.Node != a.name && !slices.Contains(command.NodeNames(a.cib()), u.Node) { // at boot the CIB may not have this node yet
		return &api.Error{Code: api.CodeNoSuch, Message: "node " + u.Node + " is not in this cluster"}
	}
	if err := a.refuseAttribute(u); err != nil {
		return err
	}
	in := attrs.Update{Key: attrs.Key{Node: u.Node, Name: u.Name}, Set: u.Set, Value: u.Value, DampenOnly: u.DampenOnly, Private: u.Private, User: api.PeerFrom(ctx).User}
	if u.Dampen != nil {
		d := u.Dampen.Duration()
		in.Dampen = &d
	}
	current, has := a.committedAttrs(ctx, u.Node, u.Name)[attrs.Key{Node: u.Node, Name: u.Name}]
	request := attrRequest{in, current, has}
	var out attrOutcome
	if !a.askOwner(ctx, u.Node, pathAttribute+"?user="+url.QueryEscape(in.User), request, &out) {
		out = a.apply(request)
	}
	switch {
	case out.Invalid != "":
		return &api.Error{Code: api.CodeUsage, Message: out.Invalid}
	case out.Commit == nil:
		return nil
	}
	p, err := a.gateway.write(ctx, a.attrEntry(ctx, *out.Commit))
	if err != nil {
		return err
	}
	return asAPIError(p.Reply.Err())
}

const (
	pathAttribute  = "/rpc/attribute"  // ?user=NAME and attrRequest, answered with attrOutcome
	pathAttributes = "/rpc/attributes" // answered with what is not in the CIB
)

// attrRequest is an update, with the value that the asking node has read in the CIB. Has is false if there is none.
type attrRequest struct {
	Update  attrs.Update
	Current string
	Has     bool
}

// attrOutcome is the owner's answer: an error text, or a change for the asking node to commit under the name of its user.
type attrOutcome struct {
	Commit  *attrs.Change
	Invalid string
}

// apply passes an update to this node's table.
func (a *attributes) apply(w attrRequest) attrOutcome {
	a.mu.Lock()
	defer a.mu.Unlock()
	change, commit, err := a.table.Apply(w.Update, w.Current, w.Has, time.Now())
	switch {
	case err != nil:
		return attrOutcome{Invalid: err.Error()}
	case commit:
		return attrOutcome{Commit: &change}
	}
	wake.Nudge(a.due)
	return attrOutcome{}
}

// notInCIB returns the private and the waiting values that are kept here.
func (a *attributes) notInCIB() []attrs.Change {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.table.All()
}

// askOwner sends a request to the node that owns an attribute. It returns false if the owner is this node, is offline,
// or does not answer within detect-within. The caller then uses this node's own table.
func (a *attributes) askOwner(ctx context.Context, node, path string, in, out any) bool {
	if node == a.name || !command.RecordOf(a.cib(), node).Online || !slices.Contains(a.gateway.members(), node) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, a.timing.DetectWithin)
	defer cancel()
	return a.gateway.rpc.call(ctx, node, path, in, out) == nil
}

// uncommittedElsewhere asks one other node, or all, for their private and waiting values.
func (a *attributes) uncommittedElsewhere(ctx context.Context, node string) []attrs.Change {
	if api.PeerFrom(ctx).Node != "" {
		return nil // the request was forwarded by another node, which asks the owners itself
	}
	owners := []string{node}
	if node == "" {
		owners = a.gateway.members()
	}
	answers := rpc.FromAll(owners, func(owner string) (kept []attrs.Change) {
		if !a.askOwner(ctx, owner, pathAttributes, struct{}{}, &kept) {
			return nil
		}
		return slices.DeleteFunc(kept, func(c attrs.Change) bool { return c.Node != owner })
	})
	return slices.Concat(answers...)
}

// attrEntry makes the log entry for a changed attribute.
func (a *attributes) attrEntry(ctx context.Context, c attrs.Change) command.Entry {
	ch := command.AttrChange{Name: c.Name, Set: c.Set, Delete: c.Value == nil}
	if c.Value != nil {
		ch.Value = *c.Value
	}
	e := a.gateway.entry(command.KindAttrs)
	if api.PeerFrom(ctx).User != "" {
		e = a.gateway.userEntry(ctx, command.KindAttrs, "attrd")
	}
	e.Attrs = &command.Attrs{Node: c.Node, Changes: []command.AttrChange{ch}}
	if c.Name == "terminate" { // this requests a fencing: remember the user for the fencing's event
		e.Attrs.Changes = append(e.Attrs.Changes, command.AttrChange{Name: command.AttrTerminateBy, Value: e.User, Delete: ch.Delete})
	}
	return e
}

// run commits delayed attributes when their delay is over.
func (a *attributes) run(ctx context.Context) {
	for {
		a.mu.Lock()
		due := a.table.Due(time.Now())
		next := a.table.Next()
		a.mu.Unlock()
		for _, c := range due {
			// Writing a value twice does no harm, so this is repeated until it succeeds.
			if _, err := a.gateway.proposeUntilDone(ctx, a.attrEntry(api.WithPeer(ctx, api.Peer{User: c.User}), c)); err != nil && ctx.Err() == nil {
				a.log.Warn("an attribute could not be written", "node", c.Node, "attribute", c.Name, "err", err)
			}
		}
		if len(due) > 0 {
			continue
		}
		var later <-chan time.Time
		if !next.IsZero() {
			later = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return
		case <-later:
		case <-a.due:
		}
	}
}

// Attrs implements apiserver.Backend. A value that waits to be written counts, not the old one in the CIB.
func (a *attributes) Attrs(ctx context.Context, node, name string) ([]api.Attr, error) {
	found := a.committedAttrs(ctx, node, name)
	for _, ch := range append(a.notInCIB(), a.uncommittedElsewhere(ctx, node)...) {
		if ch.Value == nil {
			delete(found, ch.Key)
		} else {
			found[ch.Key] = *ch.Value
		}
	}
	out := []api.Attr{}
	for k, v := range found {
		if (node == "" || k.Node == node) && (name == "" || k.Name == name) {
			out = append(out, api.Attr{Node: k.Node, Name: k.Name, Value: v})
		}
	}
	slices.SortFunc(out, func(a, b api.Attr) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Name, b.Name))
	})
	return out, nil
}

// committedAttrs returns transient attributes from the CIB, at least those that were asked for. If this node's copy of the CIB
// still lacks a write that was made through this node, it asks the DC.
func (a *attributes) committedAttrs(ctx context.Context, node, name string) map[attrs.Key]string {
	s := a.store.Snapshot()
	if s.Index >= a.gateway.knownIndex.Load() {
		return attributesOf(s.CIB)
	}
	fresh, err := askDC(ctx, a.gateway, func() ([]api.Attr, error) { return nil, errNoDC },
		func(ctx context.Context, dc *api.Client) ([]api.Attr, error) { return dc.Attrs(ctx, node, name) })
	if err != nil {
		return attributesOf(a.gateway.awaitOwnWrites(ctx).CIB)
	}
	found := map[attrs.Key]string{}
	for _, f := range fresh {
		found[attrs.Key{Node: f.Node, Name: f.Name}] = f.Value
	}
	return found
}

// attributesOf are all transient attributes of a CIB.
func attributesOf(c *cib.CIB) map[attrs.Key]string {
	found := map[attrs.Key]string{}
	for r := range command.Records(c) {
		for name, value := range r.Attributes() {
			found[attrs.Key{Node: r.Name, Name: name}] = value
		}
	}
	return found
}

// SetAttribute sets a transient attribute of this node, or removes it when value is "". The agents inside the daemon use it as
// scripts use crm_attribute. With a delay the attribute is written later, or not at all if it gets another value before.
func (n *Node) SetAttribute(ctx context.Context, name, value string, delay time.Duration) error {
	n.checks.latest.Store(name, value)
	dampen := api.FromDuration(delay)
	u := api.AttrUpdate{Name: name, Dampen: &dampen}
	if value != "" {
		u.Value = &value
	}
	return n.api.UpdateAttr(ctx, u)
}
