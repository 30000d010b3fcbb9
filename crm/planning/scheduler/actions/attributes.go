package actions

import (
	"maps"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

const meta = "CRM_meta_"

// attributes returns the name-value pairs of an action in the graph: the agent's parameters and the CRM_meta_ variables.
func (p *planner) attributes(s *step, a *transition.Action) []cib.Attr {
	m := map[string]string{"crm_feature_set": cib.CurrentFeatureSet}
	add := func(name, value string) {
		if value != "" {
			m[name] = value
		}
	}
	add(meta+"on_node", a.Node)
	add(meta+"on_node_uuid", a.NodeID)
	switch s.verb {
	case fence, unfence:
		m[meta+"stonith_action"] = p.fenceAction(s.node)
		if s.verb == unfence {
			m[meta+"stonith_action"] = "on"
		}
		add(meta+"priority_fencing_delay", p.fencingDelay(s))
		if p.s.Unfencing && !s.pseudo {
			m[meta+"digests_all"], m[meta+"digests_secure"] = p.digests()
		}
	case shutdown, clearFailures:
		m[meta+"op_no_wait"] = "true"
	}
	if s.res == status.NoRes {
		return sortedAttributes(m)
	}
	r := &p.s.Resources[s.res]
	task := s.task
	if s.verb == cancel {
		task = "monitor"
		m[meta+"operation"] = task
		if s.cause.text != "" { // only a cancellation that has a reason, such as "orphan", carries the call id
			m[meta+"call_id"] = p.callID(r, s)
		}
	}
	op := p.ev.OpMeta(r.Index, task, s.interval, s.notification.when != "")
	for k, v := range op.Values {
		m[meta+strings.ReplaceAll(k, "-", "_")] = v
	}
	p.addCloneMeta(r, m)
	if t := s.notification; t.when != "" {
		m[meta+"notify_type"], m[meta+"notify_key_type"] = strings.TrimPrefix(t.when, "confirmed-"), t.when
		m[meta+"notify_operation"], m[meta+"notify_key_operation"] = t.operation, t.key
	}
	if s.verb == notify || s.verb <= demote && r.Kind == model.Primitive { // <= demote: start, stop, promote or demote
		maps.Copy(m, p.notifyLists(r))
	}
	if r.Kind == model.Primitive {
		maps.Copy(m, p.ev.Params(r.Index, s.node))
		maps.Copy(m, p.ev.OpParams(op.Config, s.node))
		if r.Container != status.NoRes {
			m[meta+"container"] = p.s.Resources[r.Container].ID
		}
		add(meta+"remote_node", r.Meta["remote-node"])
	}
	if m["addr"] == "#uname" { // a bundle's connection: the placeholder stands for the container's host
		m["addr"] = p.hostOf(r.Container, s.verb.down())
	}
	add("pcmk_external_ip", r.ExternalIP)
	if s.node != status.NoNode && p.s.Nodes[s.node].Kind == status.Guest && s.verb != cancel && s.verb != deleteHistory {
		m[meta+"physical_host"] = p.hostOf(p.s.Resources[p.s.Nodes[s.node].Connection].Container, s.verb.down())
		add(meta+"container_attribute_target", r.Meta["container-attribute-target"])
	}
	switch s.verb {
	case probe: // op_target_rc is the expected exit code; any other code leads to a new plan
		role := r.Role
		if !r.ActiveOn(s.node) {
			role = status.RoleStopped
		}
		m[meta+"op_target_rc"] = strconv.Itoa(int(expected[role]))
	case recurring:
		if want := expected[effective.ParseRole(op.Values["role"])]; want != resources.OK {
			m[meta+"op_target_rc"] = strconv.Itoa(int(want))
		}
	case migrateTo, migrateFrom:
		if _, set := m[meta+"record_pending"]; !set && s.verb == migrateTo && !r.RemoteConnection {
			m[meta+"record_pending"] = "true"
		}
		m[meta+"migrate_source"] = p.s.Nodes[p.moves[r.Index].from].Name
		m[meta+"migrate_target"] = p.s.Nodes[p.node[r.Index]].Name
	}
	return sortedAttributes(m)
}

// hostOf returns the name of the node that hosts a container or connection: the planned node, or the current node if
// preferCurrent is set or no node is planned.
func (p *planner) hostOf(r status.ResID, preferCurrent bool) string {
	n := p.node[r]
	if now := p.s.CurrentNode(r); now != status.NoNode && (n == status.NoNode || preferCurrent) {
		n = now
	}
	return p.s.NameOf(n)
}

// callID returns the number under which a node's executor runs a recurring operation.
func (p *planner) callID(r *status.Resource, s *step) string {
	for op := range p.ev.History(s.node, r.HistoryName()).Each("lrm_rsc_op") {
		if ms, err := strconv.Atoi(op.Get("interval")); err == nil && uint32(ms) == s.interval && op.Get("operation") == "monitor" {
			return op.Get("call-id")
		}
	}
	return ""
}

// addCloneMeta adds the variables that describe an instance's clone to m.
func (p *planner) addCloneMeta(r *status.Resource, m map[string]string) {
	c := p.cloneOf(r.Index)
	if c == nil {
		return
	}
	if r.Kind == model.Primitive {
		m[meta+"clone"] = r.Instance
	}
	m[meta+"clone_max"], m[meta+"clone_node_max"] = strconv.Itoa(c.Clone.Max), strconv.Itoa(c.Clone.NodeMax)
	m[meta+"globally_unique"], m[meta+"notify"] = strconv.FormatBool(c.Unique), strconv.FormatBool(c.Notify)
	if c.Promotable {
		most, each := strconv.Itoa(c.Clone.PromotedMax), strconv.Itoa(c.Clone.PromotedNodeMax)
		m[meta+"promoted_max"], m[meta+"promoted_node_max"] = most, each
		m[meta+"master_max"], m[meta+"master_node_max"] = most, each
	}
}

// expected is the exit code that a monitor should return in each role. A missing role expects OK.
var expected = map[status.Role]resources.Code{status.RolePromoted: resources.RunningPromoted, status.RoleStopped: resources.NotRunning}
