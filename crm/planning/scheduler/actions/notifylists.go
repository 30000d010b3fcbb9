package actions

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// listedInstance is a clone instance and its node, in one of the lists that agents receive with a notification.
type listedInstance struct{ name, node string }

// notifyLists returns the CRM_meta_notify_* variables for an instance: which instances start, stop and so on, and where.
func (p *planner) notifyLists(r *status.Resource) map[string]string {
	c := p.cloneOf(r.Index)
	if c == nil || !c.Notify {
		return nil
	}
	if m := p.lists[c.Index]; m != nil {
		return m
	}
	vars := instanceVariables(p.instanceLists(c))
	p.addNodeVariables(vars, c, r)
	p.lists[c.Index] = vars
	return vars
}

// instanceLists lists the instances of clone c by planned action (such as "start") and by current state (such as "active").
func (p *planner) instanceLists(c *status.Resource) map[string][]listedInstance {
	lists := map[string][]listedInstance{}
	for _, i := range p.primitives(c) {
		rsc := &p.s.Resources[i]
		add := func(list string, n status.NodeID) {
			lists[list] = append(lists[list], listedInstance{rsc.ID, p.s.NameOf(n)})
		}
		for _, x := range p.stepsOf[i] {
			s := &p.steps[x]
			// An action that cannot run is not announced. The exception is a stop, unless it is on a guest node.
			announced := s.needed && (!s.impossible || s.verb == stop && p.s.Nodes[s.node].Kind != status.Guest)
			if announced && s.verb <= demote { // start, stop, promote or demote
				add(tasks[s.verb], s.node)
			}
		}
		if !rsc.IsActive() {
			add("inactive", status.NoNode)
			continue
		}
		n := p.s.CurrentNode(i)
		add("active", n)
		switch {
		case rsc.Role == status.RolePromoted:
			add("promoted", n)
		case c.Promotable:
			add("unpromoted", n)
		}
	}
	return lists
}

// instanceVariables makes two variables of each list, such as notify_start_resource="db:0 db:1" and notify_start_uname="a b".
func instanceVariables(lists map[string][]listedInstance) map[string]string {
	m := map[string]string{}
	for _, list := range [...]string{"start", "stop", "promote", "demote", "active", "inactive", "promoted", "unpromoted"} {
		entries := lists[list]
		slices.SortStableFunc(entries, func(a, b listedInstance) int { return strings.Compare(a.name, b.name) })
		entries = slices.CompactFunc(entries, func(a, b listedInstance) bool { return a.name == b.name })
		var names, nodes []string
		for _, e := range entries {
			names, nodes = append(names, e.name), append(nodes, e.node)
		}
		for _, key := range [...]string{list, cmp.Or(legacyListNames[list], list)} {
			m[meta+"notify_"+key+"_resource"] = joinList(names)
			if list != "inactive" {
				m[meta+"notify_"+key+"_uname"] = joinList(nodes)
			}
		}
	}
	return m
}

// addNodeVariables adds the lists of all nodes, of the nodes available to clone c, and of the hosts (if instance r wants them).
func (p *planner) addNodeVariables(m map[string]string, c, r *status.Resource) {
	var all, usable, hosts []string
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		all = append(all, node.Name)
		eligible := p.discoverable(c.Index, n) || node.Kind == status.Member && p.willBeFenced(n)
		if c.Parent != status.NoRes { // the clone is in a bundle: leave out the guest nodes of other bundles
			eligible = !node.BundleOnly || p.s.Resources[node.Connection].Parent == c.Parent
		}
		if eligible && p.in.Considered(c.Index, n) {
			usable = append(usable, node.Name)
		}
		host := node.Name
		if node.Kind == status.Guest {
			container := p.s.Resources[node.Connection].Container
			host = cmp.Or(p.s.NameOf(p.s.CurrentNode(container)), host)
		}
		hosts = append(hosts, host)
	}
	m[meta+"notify_all_uname"], m[meta+"notify_available_uname"] = joinList(all), joinList(usable)
	if r.Meta["container-attribute-target"] == "host" {
		m[meta+"notify_all_hosts"] = joinList(hosts)
	}
}

// legacyListNames are the former names of two lists; agents may know either.
var legacyListNames = map[string]string{"promoted": "master", "unpromoted": "slave"}

// joinList joins a list with spaces. An empty list becomes one space, which agents expect.
func joinList(list []string) string {
	if len(list) == 0 {
		return " "
	}
	return strings.Join(list, " ")
}

// cloneOf returns the clone that contains r, or r itself if it is a clone. Otherwise it returns nil.
func (p *planner) cloneOf(r status.ResID) *status.Resource {
	for ; r != status.NoRes; r = p.s.Resources[r].Parent {
		if p.s.Resources[r].Kind == model.Clone {
			return &p.s.Resources[r]
		}
	}
	return nil
}
