package tools

import (
	"fmt"
	"os"
	"regexp"
	"slices"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// This file resolves node names, and reads and writes transient attributes, which last until a node restarts.

// localNode returns this node's name: from the calling agent's environment, from the daemon, or the host name for a file.
func (p *program) localNode() (string, error) {
	for _, name := range []string{"OCF_RESKEY_CRM_meta_on_node", "CRM_meta_on_node"} {
		if n := p.Getenv(name); n != "" {
			return n, nil
		}
	}
	if !p.src.Live() {
		return os.Hostname()
	}
	st, err := p.status()
	return st.Node, err
}

// node returns the name given with --node as the cluster spells it, or by default the local node. If the nodes cannot
// be read, it returns the name as typed, and leaves the error to the request that follows.
func (p *program) node(typed string) (string, error) {
	switch {
	case typed == "" || typed == "localhost":
		return p.localNode()
	case typed == p.Getenv("OCF_RESKEY_CRM_meta_on_node"): // an agent names its own node, so no lookup is needed
	case p.src.Live():
		if st, err := p.status(); err == nil {
			return knownSpelling(st, typed), nil
		}
	default:
		if _, s, err := p.state(); err == nil {
			return s.Spelling(typed), nil
		}
	}
	return typed, nil
}

// knownSpelling is [status.Spelling] among the nodes that the daemon knows.
func knownSpelling(st api.Status, typed string) string {
	var names []string
	for _, n := range st.Nodes {
		names = append(names, n.Name)
	}
	return status.Spelling(typed, names)
}

func (p *program) status() (api.Status, error) {
	client, err := p.src.Client()
	if err != nil {
		return api.Status{}, err
	}
	st, err := client.Status(p.Ctx)
	return st, source.WithExitCode(err)
}

func nodeElement(root *cib.Element, name string) (*cib.Element, error) {
	if n := change.Node(root, name); n != nil {
		return n, nil
	}
	return nil, exit.Errorf(exit.NoSuch, "there is no node %s", name)
}

// stateWith returns the cluster state, or an error if the cluster has no such node.
func (p *program) stateWith(node string) (*status.Status, error) {
	_, s, err := p.state()
	if err != nil {
		return nil, err
	}
	if _, ok := s.Node(s.Spelling(node)); !ok {
		return nil, exit.Errorf(exit.NoSuch, "there is no node %s", node)
	}
	return s, nil
}

// transient reads transient attributes from the daemon, which also has those not yet in the CIB, or else from the CIB file.
func (p *program) transient(node, name string) ([]api.Attr, error) {
	if client, err := p.src.Client(); err == nil {
		list, err := client.Attrs(p.Ctx, node, name)
		return list, source.WithExitCode(err)
	}
	c, err := p.src.Read(p.Ctx)
	if err != nil {
		return nil, err
	}
	var out []api.Attr
	for r := range command.Records(c) {
		for n, value := range r.Attributes() {
			if (node == "" || r.Name == node) && (name == "" || n == name) {
				out = append(out, api.Attr{Node: r.Name, Name: n, Value: value})
			}
		}
	}
	return out, nil
}

// matching returns the attributes whose names match an unanchored regular expression.
func matching(list []api.Attr, pattern string) ([]api.Attr, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("invalid pattern %q: %w", pattern, err))
	}
	return slices.DeleteFunc(list, func(a api.Attr) bool { return !re.MatchString(a.Name) }), nil
}

// setTransient changes a transient attribute; a nil value deletes it.
func (p *program) setTransient(u api.AttrUpdate) error {
	if client, err := p.src.Client(); err == nil {
		return source.WithExitCode(client.UpdateAttr(p.Ctx, u))
	}
	_, _, err := p.src.Update(p.Ctx, source.Change{Client: p.Name}, func(root *cib.Element) (*cib.Element, error) {
		for r := range command.RecordsIn(root) {
			if r.Name == u.Node {
				return setNodeState(root, r.Element(), u), nil
			}
		}
		if u.Value == nil {
			return root, nil
		}
		return nil, exit.Errorf(exit.NoSuch, "No such device or address")
	})
	return err
}

// setNodeState changes the transient attributes below a node_state.
func setNodeState(root, state *cib.Element, u api.AttrUpdate) *cib.Element {
	attrs := state.Child("transient_attributes")
	withAttrs := state
	if attrs == nil {
		attrs = cib.New("transient_attributes", "id", state.ID())
		withAttrs = state.Append(attrs)
	}
	a := change.Attr{Tag: "instance_attributes", Name: u.Name, Set: u.Set, Default: "status-" + state.ID()}
	var changed *cib.Element
	if u.Value == nil {
		changed, _, _ = change.Delete(attrs, a)
	} else {
		changed, _, _ = change.Set(attrs, a, applyIncrement(u.Name, *u.Value, change.Find(attrs, a)))
	}
	return change.With(root, state, change.With(withAttrs, attrs, changed))
}
