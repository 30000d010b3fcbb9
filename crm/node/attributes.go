package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/attrs"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/wake"
)

// attributes reads and writes transient attributes, and keeps those that are not yet written to the CIB.
type attributes struct {
	*self
	gateway *gateway

	mu    sync.Mutex
	table attrs.Table
	due   chan struct{} // wakes run: an attribute may have to be written earlier
}

// UpdateAttr implements api.Backend.
func (a *attributes) UpdateAttr(ctx context.Context, u api.AttrUpdate) error {
	u.Node = cmp.Or(u.Node, a.name)
	if u.Node != a.name && !slices.Contains(command.NodeNames(a.cib()), u.Node) { // at boot the CIB may not have this node yet
		return &api.Error{Code: api.CodeNoSuch, Message: "node " + u.Node + " is not in this cluster"}
	}
	in := attrs.Update{Key: attrs.Key{Node: u.Node, Name: u.Name}, Set: u.Set, Value: u.Value, DampenOnly: u.DampenOnly, Private: u.Private}
	if u.Dampen != nil {
		d := u.Dampen.Duration()
		in.Dampen = &d
	}
	current, has := a.committedAttrs(ctx, u.Node, u.Name)[attrs.Key{Node: u.Node, Name: u.Name}]
	a.mu.Lock()
	change, commit, err := a.table.Apply(in, current, has, time.Now())
	a.mu.Unlock()
	if err != nil {
		return &api.Error{Code: api.CodeUsage, Message: err.Error()}
	}
	if !commit {
		wake.Nudge(a.due)
		return nil
	}
	p, err := a.gateway.write(ctx, a.attrEntry(ctx, change))
	if err != nil {
		return err
	}
	return failed(p.Reply.Err())
}

// attrEntry makes the log entry for a changed attribute.
func (a *attributes) attrEntry(ctx context.Context, c attrs.Change) command.Entry {
	ch := command.AttrChange{Name: c.Name, Set: c.Set, Delete: c.Value == nil}
	if c.Value != nil {
		ch.Value = *c.Value
	}
	e := a.gateway.userEntry(ctx, command.KindAttrs, "attrd")
	e.Attrs = &command.Attrs{Node: c.Node, Changes: []command.AttrChange{ch}}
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
			if _, err := a.gateway.proposeUntilDone(ctx, a.attrEntry(ctx, c)); err != nil && ctx.Err() == nil {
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

// Attrs implements api.Backend. A value that waits to be written counts, not the old one in the CIB.
func (a *attributes) Attrs(ctx context.Context, node, name string) ([]api.Attr, error) {
	found := a.committedAttrs(ctx, node, name)
	a.mu.Lock()
	for _, ch := range a.table.All() {
		if ch.Value == nil {
			delete(found, ch.Key)
		} else {
			found[ch.Key] = *ch.Value
		}
	}
	a.mu.Unlock()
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

// committedAttrs returns transient attributes in the CIB, at least those that were asked for. If this node's copy of the CIB
// does not have yet what its users wrote, it asks the DC.
func (a *attributes) committedAttrs(ctx context.Context, node, name string) map[attrs.Key]string {
	s := a.store.Snapshot()
	if s.Index >= a.gateway.knownIndex.Load() {
		return attributesOf(s.CIB)
	}
	fresh, err := ask(ctx, a.gateway, func() ([]api.Attr, error) { return nil, errNoDC },
		func(ctx context.Context, dc *api.Client) ([]api.Attr, error) { return dc.Attrs(ctx, node, name) })
	if err != nil {
		return attributesOf(a.gateway.caughtUp(ctx).CIB)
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

// SetAttribute sets a transient attribute of this node, or removes it when value is "". The agents inside the daemon use it
// as scripts use crm_attribute. With a delay the attribute is written later, or not at all if it is set again
// before.
func (n *Node) SetAttribute(ctx context.Context, name, value string, delay time.Duration) error {
	dampen := api.FromDuration(delay)
	u := api.AttrUpdate{Name: name, Dampen: &dampen}
	if value != "" {
		u.Value = &value
	}
	return n.api.UpdateAttr(ctx, u)
}
