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

// This file reads and writes transient node attributes: named values about a node that last until it reboots, and that
// rules in the configuration can read. Most are in the CIB, the replicated document with the cluster's configuration
// and status. Two kinds are not:
//
//	private    never written to the CIB
//	dampened   written only after a delay, so that a value that flaps causes no failover
//
// Those are kept in the memory of the attribute's owner, the node that it is about. The other nodes ask the owner, so
// that all see the same values.

// attributes implements the part of apiserver.Backend that deals with transient node attributes.
type attributes struct {
	name   string
	timing lease.Timing
	log    *slog.Logger
	store  replica
	cib    func() *cib.CIB
	mode   func() pair.Mode

	gateway *gateway
	due     chan struct{} // wakes run: a dampened value may have to be written earlier

	mu    sync.Mutex
	table attrs.Table // the private and the dampened values
}

const (
	pathAttribute  = "/rpc/attribute"  // ?user=NAME and attrRequest, answered with attrOutcome
	pathAttributes = "/rpc/attributes" // answered with the values that are not in the CIB
)

// attrRequest asks the owner to decide on an update.
type attrRequest struct {
	Update     attrs.Update
	Current    string // the value that the asking node has read in the CIB
	HasCurrent bool   `json:"Has"` // false if the CIB has none
}

// attrOutcome is the owner's answer. It is empty if the owner keeps the value, or there is nothing to do.
type attrOutcome struct {
	Commit  *attrs.Change // a change that the asking node must commit, in the name of its user
	Invalid string        // the text of an error
}

// UpdateAttr sets or deletes an attribute. The owner decides whether the change goes into the CIB now.
func (a *attributes) UpdateAttr(ctx context.Context, u api.AttrUpdate) error {
	u.Node = cmp.Or(u.Node, a.name)
	// At boot the CIB may not have this node yet.
	isMember := u.Node == a.name || slices.Contains(command.NodeNames(a.cib()), u.Node)
	if !isMember {
		return apiErrorf(api.CodeNoSuch, "node %s is not in this cluster", u.Node)
	}
	if err := a.refuseAttribute(u); err != nil { // some must not change while a two-node cluster has lost a machine
		return err
	}
	request := a.requestFor(ctx, u)
	var outcome attrOutcome
	path := pathAttribute + "?user=" + url.QueryEscape(request.Update.User)
	if answered := a.askOwner(ctx, u.Node, path, request, &outcome); !answered {
		outcome = a.apply(request) // this node is the owner, or stands in for it
	}
	if outcome.Invalid != "" {
		return &api.Error{Code: api.CodeUsage, Message: outcome.Invalid}
	}
	if outcome.Commit == nil {
		return nil
	}
	result, err := a.gateway.write(ctx, a.attrEntry(ctx, *outcome.Commit))
	if err != nil {
		return err
	}
	return asAPIError(result.Reply.Err())
}

func (a *attributes) requestFor(ctx context.Context, u api.AttrUpdate) attrRequest {
	key := attrs.Key{Node: u.Node, Name: u.Name}
	update := attrs.Update{
		Key: key, Set: u.Set, Value: u.Value, DampenOnly: u.DampenOnly, Private: u.Private,
		User: api.PeerFrom(ctx).User,
	}
	if u.Dampen != nil {
		update.Dampen = new(u.Dampen.Duration())
	}
	current, hasCurrent := a.committedAttrs(ctx, u.Node, u.Name)[key]
	return attrRequest{Update: update, Current: current, HasCurrent: hasCurrent}
}

// askOwner sends a request to the node that owns an attribute. It returns false if the owner is this node, is offline,
// or does not answer within detect-within. The caller then uses this node's own table.
func (a *attributes) askOwner(ctx context.Context, node, path string, in, out any) (answered bool) {
	canBeAsked := node != a.name && command.RecordOf(a.cib(), node).Online && slices.Contains(a.gateway.members(), node)
	if !canBeAsked {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, a.timing.DetectWithin)
	defer cancel()
	return a.gateway.rpc.call(ctx, node, path, in, out) == nil
}

// apply passes an update to this node's table.
func (a *attributes) apply(r attrRequest) attrOutcome {
	a.mu.Lock()
	defer a.mu.Unlock()
	change, commitNow, err := a.table.Apply(r.Update, r.Current, r.HasCurrent, time.Now())
	if err != nil {
		return attrOutcome{Invalid: err.Error()}
	}
	if commitNow {
		return attrOutcome{Commit: &change}
	}
	wake.Nudge(a.due)
	return attrOutcome{}
}

// attrEntry makes the log entry for a changed attribute, in the name of the user in ctx if there is one.
func (a *attributes) attrEntry(ctx context.Context, c attrs.Change) command.Entry {
	change := command.AttrChange{Name: c.Name, Set: c.Set, Delete: c.Value == nil}
	if c.Value != nil {
		change.Value = *c.Value
	}
	entry := a.gateway.entry(command.KindAttrs)
	if api.PeerFrom(ctx).User != "" {
		entry = a.gateway.userEntry(ctx, command.KindAttrs, "attrd")
	}
	entry.Attrs = &command.Attrs{Node: c.Node, Changes: []command.AttrChange{change}}
	if c.Name == "terminate" { // this requests a fencing: remember the user for the fencing's event
		by := command.AttrChange{Name: command.AttrTerminateBy, Value: entry.User, Delete: change.Delete}
		entry.Attrs.Changes = append(entry.Attrs.Changes, by)
	}
	return entry
}

// run commits dampened values when their delay is over, until ctx is done.
func (a *attributes) run(ctx context.Context) {
	for {
		a.mu.Lock()
		due := a.table.Due(time.Now())
		nextDue := a.table.Next()
		a.mu.Unlock()
		for _, change := range due {
			a.commitDampened(ctx, change)
		}
		if len(due) > 0 {
			continue // more may have become due meanwhile
		}
		var timer <-chan time.Time // never fires if no value waits
		if !nextDue.IsZero() {
			timer = time.After(time.Until(nextDue))
		}
		select {
		case <-ctx.Done():
			return
		case <-timer:
		case <-a.due:
		}
	}
}

// commitDampened repeats the write until it succeeds, because writing a value twice does no harm.
func (a *attributes) commitDampened(ctx context.Context, change attrs.Change) {
	entry := a.attrEntry(api.WithPeer(ctx, api.Peer{User: change.User}), change)
	if _, err := a.gateway.proposeUntilDone(ctx, entry); err != nil && ctx.Err() == nil {
		a.log.Warn("an attribute could not be written", "node", change.Node, "attribute", change.Name, "err", err)
	}
}

// Attrs lists attributes; an empty node or name selects all. A dampened value hides the old one in the CIB.
func (a *attributes) Attrs(ctx context.Context, node, name string) ([]api.Attr, error) {
	values := a.committedAttrs(ctx, node, name)
	for _, change := range append(a.notInCIB(), a.notInCIBElsewhere(ctx, node)...) {
		if change.Value == nil {
			delete(values, change.Key)
		} else {
			values[change.Key] = *change.Value
		}
	}
	selected := []api.Attr{}
	for key, value := range values {
		nodeMatches := node == "" || key.Node == node
		nameMatches := name == "" || key.Name == name
		if nodeMatches && nameMatches {
			selected = append(selected, api.Attr{Node: key.Node, Name: key.Name, Value: value})
		}
	}
	slices.SortFunc(selected, func(a, b api.Attr) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Name, b.Name))
	})
	return selected, nil
}

// committedAttrs returns attributes from the CIB, at least those that were asked for. If this node's copy of the CIB
// still lacks a write that was made through this node, it asks the DC (the elected coordinator), or else waits.
func (a *attributes) committedAttrs(ctx context.Context, node, name string) map[attrs.Key]string {
	snap := a.store.Snapshot()
	if hasOwnWrites := snap.Index >= a.gateway.knownIndex.Load(); hasOwnWrites {
		return attributesOf(snap.CIB)
	}
	// askDC calls local if this node is the DC itself. Then no node has a newer copy, and it must wait as without a DC.
	local := func() ([]api.Attr, error) { return nil, errNoDC }
	remote := func(ctx context.Context, dc *api.Client) ([]api.Attr, error) { return dc.Attrs(ctx, node, name) }
	fromDC, err := askDC(ctx, a.gateway, local, remote)
	if err != nil {
		return attributesOf(a.gateway.awaitOwnWrites(ctx).CIB)
	}
	values := map[attrs.Key]string{}
	for _, attr := range fromDC {
		values[attrs.Key{Node: attr.Node, Name: attr.Name}] = attr.Value
	}
	return values
}

// attributesOf returns all transient attributes of a CIB.
func attributesOf(c *cib.CIB) map[attrs.Key]string {
	values := map[attrs.Key]string{}
	for record := range command.Records(c) {
		for name, value := range record.Attributes() {
			values[attrs.Key{Node: record.Name, Name: name}] = value
		}
	}
	return values
}

// notInCIB returns the private and the dampened values that are kept here.
func (a *attributes) notInCIB() []attrs.Change {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.table.All()
}

// notInCIBElsewhere asks one other node, or all if node is "", for their private and dampened values.
func (a *attributes) notInCIBElsewhere(ctx context.Context, node string) []attrs.Change {
	if isForwarded(ctx) {
		return nil // the node that has forwarded the request asks the owners itself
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

// SetAttribute sets a transient attribute of this node, or removes it when value is "". The agents inside the daemon
// use it as scripts use crm_attribute. With a delay, the value is written later, or not at all if another replaces it.
func (n *Node) SetAttribute(ctx context.Context, name, value string, delay time.Duration) error {
	n.checks.latest.Store(name, value) // to be written later, if there is no DC now (checkresults.go)
	update := api.AttrUpdate{Name: name, Dampen: new(api.FromDuration(delay))}
	if value != "" {
		update.Value = &value
	}
	return n.api.UpdateAttr(ctx, update)
}
