package transition

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file reads from an agent's metadata which parameters can be changed without a restart of the resource, and makes
// the digests that a result records for that. crm/planning/status compares them.

// ParamRules says what a change of an agent's parameters needs.
type ParamRules struct {
	// Reload is the action that takes over changed parameters without a restart; "" if the agent has none.
	Reload  resources.Action
	restart []string // the parameters whose change always needs a restart
	private []string // the parameters that reports must hide
}

// secretNames are the parameters that count as private if an agent's metadata does not mark any.
var secretNames = []string{"password", "passwd", "user"}

// Marked returns the recorded private parameters if the agent has marked them, and otherwise nil. A list with only
// [secretNames] is the default for an agent without marks, and includes "user", which is not a secret.
func Marked(private []string) []string {
	if slices.ContainsFunc(private, func(name string) bool { return !slices.Contains(secretNames, name) }) {
		return private
	}
	return nil
}

// Private returns the parameters that the agent marks as private, as [Marked] reads them.
func (m ParamRules) Private() []string { return Marked(m.private) }

// NewParamRules reads the rules of Pacemaker Explained, "Reloading an agent after a definition change":
// an agent of OCF 1.1 with reload-agent says which parameters are reloadable; an older one
// with reload may take up every change of one that is not unique.
func NewParamRules(m *resources.Metadata) ParamRules {
	modern := slices.Compare(strings.Split(m.API, "."), []string{"1", "1"}) >= 0
	var out ParamRules
	switch {
	case modern && m.Offers(string(resources.ActionReloadAgent)):
		out.Reload = resources.ActionReloadAgent
	case !modern && m.Offers(string(resources.ActionReload)):
		out.Reload = resources.ActionReload
	}
	declared := slices.ContainsFunc(m.Parameters, func(p resources.Parameter) bool { return p.Private })
	for _, p := range m.Parameters {
		if modern && !p.Reloadable || !modern && p.Unique {
			out.restart = append(out.restart, p.Name)
		}
		if p.Private || !declared && slices.Contains(secretNames, p.Name) {
			out.private = append(out.private, p.Name)
		}
	}
	return out
}

// Digests returns the lrm_rsc_op attributes by which the scheduler later classifies a parameter change. op-digest covers all
// parameters. If the agent can reload, op-force-restart lists those that need a restart, and op-restart-digest covers them. If
// some are private, op-secure-params lists those, and op-secure-digest covers the rest.
func (m ParamRules) Digests(op resources.Op) map[string]string {
	out := map[string]string{"op-digest": opDigest(op)}
	if m.Reload != "" && op.Interval == 0 {
		out["op-force-restart"] = list(m.restart)
		out["op-restart-digest"] = opDigest(only(op, func(name string) bool { return slices.Contains(m.restart, name) }))
	}
	if len(m.private) > 0 {
		out["op-secure-params"] = list(m.private)
		out["op-secure-digest"] = opDigest(only(op, func(name string) bool { return !slices.Contains(m.private, name) }))
	}
	return out
}

// opDigest returns the op-digest. The scheduler uses it to notice changed parameters.
func opDigest(op resources.Op) string {
	var attrs []cib.Attr
	for k, v := range op.Params {
		attrs = append(attrs, cib.Attr{Name: k, Value: v})
	}
	for k, v := range op.Meta {
		attrs = append(attrs, cib.Attr{Name: "CRM_meta_" + k, Value: v})
	}
	return Digest(attrs, op.Interval > 0)
}

// list writes names as an lrm_rsc_op has them: a space before and after each.
func list(names []string) string {
	return " " + strings.Join(append(slices.Clone(names), ""), " ")
}

// only returns a copy of op with only the parameters that keep accepts.
func only(op resources.Op, keep func(name string) bool) resources.Op {
	op.Params = maps.Clone(op.Params)
	maps.DeleteFunc(op.Params, func(name, _ string) bool { return !keep(name) })
	return op
}
