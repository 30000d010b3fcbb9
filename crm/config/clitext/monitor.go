package clitext

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
)

// This file carries out the statement monitor, which adds an operation to an existing primitive.

// monitor carries out `monitor RSC[:ROLE] INTERVAL[:TIMEOUT]`. If that monitor exists, Update mode changes its timeout.
func (d *Draft) monitor(s Statement, mode Mode) error {
	sc := &scan{words: s.words, pos: 1}
	w, err := sc.need("the resource")
	if err != nil {
		return err
	}
	times, err := sc.need("the interval")
	if err != nil {
		return err
	}
	if err := sc.done("expected monitor RESOURCE[:ROLE] INTERVAL[:TIMEOUT]"); err != nil {
		return err
	}
	id, role, _ := strings.Cut(w.text, ":")
	interval, timeout, _ := strings.Cut(times.text, ":")
	o, found := d.findResource(id)
	rsc := o.elem
	if !found || rsc.Name() != "primitive" {
		return &missingError{SyntaxError{w.line, w.text, "there is no such primitive; define it first"}}
	}
	if err := OwnsOperations(rsc); err != nil {
		return errorAt(w, "%v", err)
	}
	for op := range rsc.Child("operations").Each("op") {
		if op.Get("name") != "monitor" || op.Get("role") != roleName(role) || !sameInterval(op.Get("interval"), interval) {
			continue
		}
		timeoutDiffers := !sameInterval(op.Get("timeout"), timeout)
		if mode == Create && timeoutDiffers {
			return errorAt(times, "%s already has a monitor with this interval (%s); change it with \"edit\" or \"set\"", id, op.ID())
		}
		if timeoutDiffers && timeout != "" {
			ops := rsc.Child("operations")
			d.put(o.kind, o.at, replaceChild(rsc, ops, replaceChild(ops, op, op.With("timeout", timeout))))
		}
		return nil
	}
	n := newNamer(d.ids, nil)
	op := cib.New("op", "name", "monitor")
	if role != "" {
		op = op.With("role", roleName(role))
	}
	op = op.With("interval", interval)
	if timeout != "" {
		op = op.With("timeout", timeout)
	}
	op = op.With("id", n.fresh(id+"-monitor-"+interval))
	children := slices.Clone(rsc.Children())
	i := slices.IndexFunc(children, func(c *cib.Element) bool { return c.Name() == "operations" })
	if i < 0 {
		children = append(children, cib.New("operations"))
		i = len(children) - 1
	}
	children[i] = children[i].Append(op)
	d.put(o.kind, o.at, rsc.WithChildren(children...))
	return nil
}

// OwnsOperations returns an error if a primitive refers to the operations of another. An operation added there would be ignored.
func OwnsOperations(primitive *cib.Element) error {
	if ops := primitive.Child("operations"); ops != nil && ops.Get("id-ref") != "" {
		return fmt.Errorf("%s uses another resource's operations (%q); change them there, or give %[1]s its own operations with crm configure edit", primitive.ID(), ops.Get("id-ref"))
	}
	return nil
}

// sameInterval compares times: 10, 10s and 10000ms are one interval.
func sameInterval(a, b string) bool {
	x, err1 := isotime.ParseInterval(a)
	y, err2 := isotime.ParseInterval(b)
	return a == b || err1 == nil && err2 == nil && x == y
}
