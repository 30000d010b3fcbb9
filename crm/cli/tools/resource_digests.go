package tools

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// digests implements crm_resource --digests. It prints the hashes by which the scheduler detects changed parameters: one of all
// parameters, one of the non-private ones, and one of those whose change needs a restart. The node's operation history records
// which parameters are private, and which need a restart.
func (a *resourceCall) digests(p *program) error {
	_, s, r, err := a.target(p)
	if err != nil {
		return err
	}
	node, ok := s.Node(a.node)
	switch {
	case !ok:
		return exit.Errorf(exit.Usage, "specify the node with -N")
	case r.Kind != model.Primitive:
		return exit.Errorf(exit.Unimplemented, "%s has no agent; specify a primitive", a.resource)
	}
	ev := s.Evaluator()
	op := digestedOp(ev.History(node.Index, r.HistoryName()))
	task, interval := op.Get("operation"), cmp.Or(a.overrides["CRM_meta_interval"], op.Get("interval"), "0")
	ms, err := strconv.ParseUint(interval, 10, 32)
	if err != nil {
		return exit.Errorf(exit.Usage, "the interval %q is not a number of milliseconds", interval)
	}
	meta := ev.OpMeta(r.Index, task, uint32(ms), false)
	params := map[string]string{}
	for _, from := range []map[string]string{ev.Params(r.Index, node.Index), ev.OpParams(meta.Config, node.Index), a.overrides} {
		maps.Copy(params, from)
	}
	maps.DeleteFunc(params, func(name, _ string) bool { return strings.HasPrefix(name, "CRM_meta_") })
	if ms > 0 {
		params["CRM_meta_timeout"] = cmp.Or(a.overrides["CRM_meta_timeout"], meta.Values["timeout"])
	}

	e := cib.New("digests", "resource", a.resource, "node", a.node, "task", task, "interval", interval+"ms")
	addDigest := func(kind, label string, includes func(name string) bool) {
		var attrs []cib.Attr
		shown := cib.New("parameters")
		for _, name := range slices.Sorted(maps.Keys(params)) {
			if includes(name) {
				attrs = append(attrs, cib.Attr{Name: name, Value: params[name]})
				if cib.IsName(name) {
					shown = shown.With(name, params[name])
				}
			}
		}
		hash := transition.Digest(attrs, true)
		e = e.Append(cib.New("digest", "type", kind, "hash", hash).Append(shown))
		p.Printf("%s (%s parameters)\n", hash, label)
	}
	listed := func(attr, name string) bool { return slices.Contains(strings.Fields(op.Get(attr)), name) }
	addDigest("all", "all", func(string) bool { return true })
	addDigest("nonprivate", "non-private", func(name string) bool {
		return !listed("op-secure-params", name) && name != "CRM_meta_timeout" && !(r.FenceDevice && strings.HasPrefix(name, "pcmk_"))
	})
	if op.Get("op-restart-digest") != "" {
		addDigest("nonreloadable", "non-reloadable", func(name string) bool { return listed("op-force-restart", name) })
	}
	if p.XML != nil {
		p.XML.Add(e)
	}
	return nil
}

// digestedOp picks the history entry to use: the first with a restart digest, or else the first, or else a made-up start.
func digestedOp(history *cib.Element) *cib.Element {
	var ops []*cib.Element
	if history != nil {
		ops = status.SortedOps(history)
	}
	if i := slices.IndexFunc(ops, func(op *cib.Element) bool { return op.Get("op-restart-digest") != "" }); i >= 0 {
		return ops[i]
	}
	if len(ops) > 0 {
		return ops[0]
	}
	return cib.New("op", "operation", "start")
}
