package actions

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// addUnfencing creates an unfencing step for every node if any resource requires it. Unfencing ("on") restores a node's access, for
// example to shared storage. It precedes the probes and starts of fence devices and of the resources that require it.
func (p *planner) addUnfencing() {
	if slices.ContainsFunc(p.s.Resources, func(r status.Resource) bool { return r.NeedsUnfencing }) {
		for _, n := range p.s.NodesByName {
			p.ensureUnfence(n)
		}
	}
}

func (p *planner) ensureUnfence(n status.NodeID) {
	if node := &p.s.Nodes[n]; p.s.Unfencing && p.unfences[n] == noStep {
		p.unfences[n] = p.addStep(step{verb: unfence, res: status.NoRes, node: n, key: "stonith-" + node.Name + "-on"})
	}
}

// unfenceAgain unfences a node again if r, whose definition has changed, is a device that provides unfencing.
func (p *planner) unfenceAgain(r *status.Resource, n status.NodeID, reason string) {
	if p.s.Unfencing && r.FenceDevice && r.Meta["provides"] == "unfencing" {
		p.ensureUnfence(n)
		p.markNeeded(p.unfences[n], reason)
	}
}

// orderAfterUnfencing orders the probes and starts of r after the unfencing of their nodes.
func (p *planner) orderAfterUnfencing(r *status.Resource) {
	if !r.FenceDevice && !r.NeedsUnfencing {
		return
	}
	for _, x := range p.stepsOf[r.Index] {
		s := &p.steps[x]
		nodeIsUnfenced := s.node != status.NoNode && p.unfences[s.node] != noStep && !p.s.Nodes[s.node].Shutdown
		if !nodeIsUnfenced || s.verb != probe && s.verb != start {
			continue
		}
		unfenceStep := p.unfences[s.node]
		if since := p.s.Nodes[s.node].Attributes[transition.AttrUnfenced]; since == "" || since == "0" { // the node has never been unfenced
			o := &p.steps[unfenceStep]
			o.needed = o.needed || s.needed
			o.cause.text = cmp.Or(o.cause.text, requiredBy+r.ID+" "+s.task)
		}
		p.steps[unfenceStep].needed = p.steps[unfenceStep].needed || p.unfencingOutdated(&p.s.Nodes[s.node])
		e := secondWaits
		if s.verb == start && r.ActiveOn(s.node) { // unfencing the node again restarts r there
			e |= forcesSecond
			if r.NeedsUnfencing {
				p.relate(p.find(r.Index, stop, s.node), unfenceStep, secondWaits)
			}
		}
		p.relate(unfenceStep, x, e)
	}
}

// unfencingOutdated reports whether a node was unfenced before a device was added or changed. In a sanitized CIB, secrets do not count.
func (p *planner) unfencingOutdated(node *status.Node) bool {
	if node.Attributes[transition.AttrDigestsAll] == "" {
		return false
	}
	covers := func(attribute, digests string) bool {
		recorded := strings.Split(node.Attributes[attribute], ",")
		return !slices.ContainsFunc(strings.Split(digests, ","), func(d string) bool { return d != "" && !slices.Contains(recorded, d) })
	}
	all, secure := p.digests()
	return !covers(transition.AttrDigestsAll, all) && !(p.in.Sanitized && covers(transition.AttrDigestsSecure, secure))
}

// digests returns the digests of the unfencing devices' parameters, by which a later plan detects a change.
func (p *planner) digests() (all, secure string) {
	var devices []*status.Resource
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.FenceDevice && r.Kind == model.Primitive && r.Meta["provides"] == "unfencing" {
			devices = append(devices, r)
		}
	}
	slices.SortFunc(devices, func(a, b *status.Resource) int { return strings.Compare(a.ID, b.ID) })
	for _, r := range devices {
		params := p.ev.Params(r.Index, status.NoNode)
		all += r.ID + ":" + r.Config.Type + ":" + status.DigestOf(params) + ","
		public := maps.Clone(params) // reports may show this digest, so it omits secrets; it also omits the fencer's pcmk_ options
		maps.DeleteFunc(public, func(name, _ string) bool {
			return name == "passwd" || name == "password" || strings.HasPrefix(name, "pcmk_")
		})
		secure += r.ID + ":" + r.Config.Type + ":" + status.DigestOf(public) + ","
	}
	return all, secure
}
