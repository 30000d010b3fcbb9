package shell

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file implements "crm resource trace" and "untrace". They set the parameters trace_ra and trace_dir on the
// operations of a primitive, which makes a shell agent log every command that it runs.

// traceSpec holds the arguments of trace and untrace. An omitted argument is "".
type traceSpec struct{ op, interval, dir string }

// parseTraceSpec parses [OP [INTERVAL] [DIR]].
func parseTraceSpec(words []string) (t traceSpec, _ error) {
	if n := len(words); n == 3 || n == 2 && strings.HasPrefix(words[1], "/") {
		t.dir, words = words[n-1], words[:n-1]
	}
	words = append(slices.Clone(words), "", "")
	t.op, t.interval = words[0], words[1]
	if t.op == "probe" {
		t.op, t.interval = "monitor", cmp.Or(t.interval, "0")
	}
	actions := []string{"start", "stop", "monitor", "promote", "demote", "notify", "migrate_to", "migrate_from", "reload", "reload-agent"}
	if t.op != "" && !slices.Contains(actions, t.op) {
		return t, exit.Errorf(exit.Usage, "%q is not an agent operation%s", t.op, didYouMean(t.op, actions))
	}
	if _, ok := effective.Millis(t.interval); t.interval != "" && !ok {
		return t, exit.Errorf(exit.Usage, "%q is not an interval; expected a value such as 10s or 10", t.interval)
	}
	return t, nil
}

// matches reports whether the spec selects an <op> element.
func (t traceSpec) matches(op *cib.Element) bool {
	isOwnOp := op.Name() == "op" && op.Get("id-ref") == ""
	nameMatches := t.op == "" || op.Get("name") == t.op
	return isOwnOp && nameMatches && (t.interval == "" || sameInterval(op.Get("interval"), t.interval))
}

// recurs reports whether the spec selects only recurring operations. Those run only if they are configured.
func (t traceSpec) recurs() bool {
	return t.interval == "" && t.op == "monitor" || t.interval != "" && !sameInterval(t.interval, "0")
}

// sameInterval compares times: 10, 10s and 10000ms are one interval.
func sameInterval(a, b string) bool {
	x, ok1 := effective.Millis(a)
	y, ok2 := effective.Millis(b)
	return ok1 && ok2 && x == y
}

func resourceTrace(ctx context.Context, c *Call) error {
	t, err := parseTraceSpec(c.Args[1:])
	if err != nil {
		return err
	}
	ids, after, err := c.changeEach(ctx, c.Args[:1], func(root *cib.Element, id string) (*cib.Element, error) {
		e, err := mustExist(root, id)
		if err != nil {
			return nil, err
		}
		v, found := effective.Read(root, c.Now()), false
		for _, p := range change.Primitives(e) {
			if r, ok := v.Resource(p.ID()); ok {
				if ops := t.operations(v, r, p, root); slices.ContainsFunc(ops.Children(), t.matches) {
					root = change.With(root, p, withOperations(p, t.traced(v, ops)))
					found = true
				}
			}
		}
		if !found {
			return nil, exit.Errorf(exit.NoSuch, "%s has no operation %q; crm configure show %[1]s lists its operations (to trace the initial monitor, specify \"probe\")", id, strings.TrimSpace(t.op+" "+t.interval))
		}
		return root, nil
	}, nil)
	if err == nil {
		c.warnOfUntraceable(after, ids)
	}
	return err
}

// warnOfUntraceable warns of the primitives whose agents write no traces: built-in agents and non-OCF agents.
func (c *Call) warnOfUntraceable(root *cib.Element, ids []string) {
	var untraceable []string
	v := effective.Read(root, c.Now())
	for _, id := range ids {
		e, _ := change.Resource(root, id)
		for _, p := range change.Primitives(e) {
			if r, ok := v.Resource(p.ID()); ok && (r.Class != "ocf" || r.Provider == "systole") {
				untraceable = append(untraceable, p.ID())
			}
		}
	}
	if len(untraceable) > 0 {
		c.Warn("%s: only shell agents write traces; see journalctl -u systoled for this agent's output", strings.Join(untraceable, ", "))
	}
}

// operations returns the <operations> of the primitive p, with an entry for each operation to trace. An operation that
// p shares through a template or an id-ref is copied, so that other resources are not traced.
func (t traceSpec) operations(v *effective.View, r effective.Resource, p, root *cib.Element) *cib.Element {
	ops := cmp.Or(p.Child("operations"), cib.New("operations"))
	allShared := ops.Get("id-ref") != ""
	if allShared {
		ops = cib.New("operations")
	}
	add := func(op *cib.Element) { ops = ops.Append(change.WithFreeIDs(op, root.Child("configuration"), ops)) }
	for _, shared := range r.Ops {
		if ops.Find(shared.ID) != nil || !allShared && !t.matches(shared.Source) {
			continue
		}
		if at := ops.IndexFunc(func(o *cib.Element) bool { return o.Get("id-ref") == shared.ID }); at >= 0 {
			ops = ops.RemoveChild(at)
		}
		add(withIDPrefix(shared.Source, r.ID+"-"))
	}
	wanted := []string{t.op}
	if t.op == "" {
		wanted = []string{"start", "stop"}
		if clone, _ := v.Cloned(r); clone.Promotable {
			wanted = append(wanted, "promote", "demote")
		}
	}
	for _, name := range wanted {
		if !t.recurs() && ops.IndexFunc(traceSpec{op: name, interval: t.interval}.matches) < 0 {
			add(cib.New("op", "id", r.ID+"-"+name+"-0", "name", name, "interval", "0"))
		}
	}
	return ops
}

// traced adds the trace parameters to the selected operations.
func (t traceSpec) traced(v *effective.View, ops *cib.Element) *cib.Element {
	for i, op := range ops.Children() {
		for _, p := range []namedValue{{"trace_ra", "1"}, {"trace_dir", t.dir}} {
			if t.matches(op) && p.Value != "" {
				at := change.Attr{Tag: "instance_attributes", Name: p.Name, Default: op.ID() + "-instance_attributes"}
				op, _, _ = change.Set(op, at.Target(v, op, nil), p.Value)
			}
		}
		ops = ops.ReplaceChild(i, op)
	}
	return ops
}

func resourceUntrace(ctx context.Context, c *Call) error {
	t, err := parseTraceSpec(c.Args[1:])
	if err != nil {
		return err
	}
	if t.dir != "" {
		return c.ExtraArgError(t.dir)
	}
	_, _, err = c.changeEach(ctx, c.Args[:1], func(root *cib.Element, id string) (*cib.Element, error) {
		e, err := mustExist(root, id)
		if err != nil {
			return nil, err
		}
		for _, p := range change.Primitives(e) {
			if ops := p.Child("operations"); ops != nil {
				root = change.With(root, p, withOperations(p, t.untraced(ops)))
			}
		}
		return root, nil
	}, nil)
	return err
}

// untraced removes the trace parameters, and the sets and operations that existed only to hold them.
func (t traceSpec) untraced(ops *cib.Element) *cib.Element {
	for i, op := range slices.Backward(ops.Children()) {
		bare := op
		for _, name := range []string{"trace_ra", "trace_dir"} {
			if changed, f, ok := change.Delete(bare, change.Attr{Tag: "instance_attributes", Name: name}); ok && len(f.Set.Children()) == 1 {
				bare = bare.RemoveChild(slices.Index(bare.Children(), f.Set))
			} else {
				bare = changed
			}
		}
		switch {
		case bare == op || !t.matches(op):
		case len(bare.Children()) == 0 && len(bare.AttrList()) == 3 && sameInterval(bare.Get("interval"), "0"):
			// Only id, name and interval=0 are left, as in an operation that "trace" has added.
			ops = ops.RemoveChild(i)
		default:
			ops = ops.ReplaceChild(i, bare)
		}
	}
	return ops
}

// withOperations returns the primitive p with ops as its <operations>. It removes that element if the change has emptied it.
func withOperations(p, ops *cib.Element) *cib.Element {
	switch at := slices.Index(p.Children(), p.Child("operations")); {
	case at < 0:
		return p.Append(ops)
	case ops != p.Children()[at] && len(ops.Children())+len(ops.AttrList()) == 0:
		return p.RemoveChild(at)
	default:
		return p.ReplaceChild(at, ops)
	}
}

func withIDPrefix(e *cib.Element, prefix string) *cib.Element {
	if e.ID() != "" {
		e = e.With("id", prefix+e.ID())
	}
	for i, c := range e.Children() {
		e = e.ReplaceChild(i, withIDPrefix(c, prefix))
	}
	return e
}
