package shell

import (
	"context"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
)

// resourceTrace has an agent's operations write traces, or ends that.
func resourceTrace(on bool) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		op, interval, dir := "", "", ""
		for i, a := range c.args[1:] {
			switch i {
			case 0:
				op = a
			case 1:
				interval = a
			case 2:
				dir = a
			}
		}
		if op == "probe" {
			op, interval = "monitor", "0"
		}
		if actions := []string{"start", "stop", "monitor", "promote", "demote", "notify", "migrate_to", "migrate_from", "reload", "reload-agent"}; op != "" && !slices.Contains(actions, op) {
			return exit.Errorf(exit.Usage, "%q is not an operation of an agent%s", op, didYouMean(op, actions))
		}
		if _, ok := effective.Millis(interval); interval != "" && !ok {
			return exit.Errorf(exit.Usage, "%q is not an interval; write 10s, or 10", interval)
		}
		var mute []string // resources whose agents write no traces
		err := c.update(ctx, "resource trace", func(root *cib.Element) (*cib.Element, error) {
			mute = nil
			e, err := mustExist(root, c.args[0])
			if err != nil {
				return nil, err
			}
			v := effective.Read(root, c.now())
			for _, p := range change.Primitives(e) {
				r, ok := v.Resource(p.ID())
				if !ok {
					continue
				}
				root = change.With(root, p, traced(v, p, r.Ops, op, interval, dir, on))
				if r.Class != "ocf" || r.Provider == "systole" {
					mute = append(mute, p.ID())
				}
			}
			return root, nil
		})
		if err == nil && on && len(mute) > 0 {
			c.warn("%s: only shell agents write traces; journalctl -u systoled has what this one says", strings.Join(mute, ", "))
		}
		return err
	}
}

// sameInterval compares times: 10, 10s and 10000ms are one interval.
func sameInterval(a, b string) bool {
	x, ok1 := effective.Millis(a)
	y, ok2 := effective.Millis(b)
	return ok1 && ok2 && x == y
}

// traced sets or takes away the trace parameters of operations. inForce are all operations of the primitive. One that it shares
// with others, by a template or an id-ref, is copied first, so that it keeps its settings and the others are not traced.
func traced(v *effective.View, p *cib.Element, inForce []model.Op, op, interval, dir string, on bool) *cib.Element {
	ops := p.Child("operations")
	if ops == nil {
		if !on {
			return p
		}
		ops = cib.New("operations")
		p = p.Append(ops)
	}
	list := slices.Clone(ops.Children())
	wanted := []string{op}
	if op == "" {
		wanted = []string{"start", "stop"}
	}
	for _, shared := range inForce {
		own := slices.ContainsFunc(list, func(o *cib.Element) bool { return o.ID() == shared.ID })
		if !on || own || ops.Get("id-ref") == "" && op != "" && shared.Name != op {
			continue
		}
		list = slices.DeleteFunc(list, func(o *cib.Element) bool { return o.Get("id-ref") == shared.ID })
		list = append(list, copied(shared.Source, p.ID()+"-"))
	}
	for _, name := range wanted {
		has := slices.ContainsFunc(list, func(o *cib.Element) bool {
			return o.Get("name") == name && (interval == "" || sameInterval(o.Get("interval"), interval))
		})
		if on && !has {
			at := interval
			if at == "" {
				at = "0"
			}
			list = append(list, cib.New("op", "id", p.ID()+"-"+name+"-"+at, "name", name, "interval", at))
		}
	}
	for i, o := range list {
		if o.Get("id-ref") != "" || op != "" && o.Get("name") != op || interval != "" && !sameInterval(o.Get("interval"), interval) {
			continue
		}
		at := change.Attr{Tag: "instance_attributes", Default: o.ID() + "-instance_attributes"}
		for name, value := range map[string]string{"trace_ra": "1", "trace_dir": dir} {
			at.Name = name
			if on && value != "" {
				o, _, _ = change.Set(o, at.Aim(v, o, nil), value)
			} else if !on {
				o, _, _ = change.Delete(o, at)
			}
		}
		if set := o.Child("instance_attributes"); !on && set != nil && len(set.Children()) == 0 {
			o = o.WithChildren(slices.DeleteFunc(slices.Clone(o.Children()), func(c *cib.Element) bool { return c == set })...)
		}
		list[i] = o
	}
	children := slices.Clone(p.Children())
	i := slices.Index(children, ops)
	if on && ops.Get("id-ref") != "" {
		ops = cib.New("operations")
	}
	children[i] = ops.WithChildren(list...)
	return p.WithChildren(children...)
}

// copied is an element with a prefix before all of its ids.
func copied(e *cib.Element, prefix string) *cib.Element {
	if e.ID() != "" {
		e = e.With("id", prefix+e.ID())
	}
	for i, c := range e.Children() {
		e = e.ReplaceChild(i, copied(c, prefix))
	}
	return e
}
