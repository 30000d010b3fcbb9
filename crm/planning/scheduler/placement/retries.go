package placement

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file keeps failure-retry from moving healthy resources (crm/planning/status/DESIGN.md, "Retries"). Lifting a ban affects
// other resources through colocations, promotions, capacity and load. So each retry gets a trial placement, which is
// compared with the placement without any retries.

// trial collects the retries that do no harm.
type trial struct {
	s       *status.Status
	options Options
	without *Placement // the baseline: the placement without retries
	allowed []status.Retry
}

// tryRetries selects the due retries that disturb no healthy resource. If a failed resource is left without any retry, it tries
// again with the healthy resources pinned to their nodes.
func tryRetries(s *status.Status, memory *status.Memory, due []status.Retry) trial {
	t := trial{s: s, options: Options{Memory: memory}}
	t.without = placeAll(s.WithOnly(nil), t.options)
	due = slices.DeleteFunc(due, t.needless)
	t.admitByNode(due)

	pinned := t
	pinned.options.pinned = t.without
	pinned.admitByNode(t.leftWithoutRetry(due))
	if len(pinned.allowed) > len(t.allowed) {
		return pinned
	}
	return t
}

// needless reports whether a failed primitive can run on another node, and its retry would let nothing more run.
func (t *trial) needless(x status.Retry) bool {
	for i := range t.s.Resources {
		r := &t.s.Resources[i]
		if r.BaseID == t.s.Resources[x.Res].BaseID && !r.Orphan && !t.without.runs(r) {
			return false
		}
	}
	with := placeAll(t.s.WithOnly([]status.Retry{x}), t.options)
	return with.countRunning() <= t.without.countRunning()
}

// runs reports whether a primitive is to run on some node.
func (p *Placement) runs(r *status.Resource) bool {
	return r.Kind == model.Primitive && p.Node[r.Index] != status.NoNode && p.Role[r.Index] > status.RoleStopped
}

func (p *Placement) countRunning() (count int) {
	for i := range p.s.Resources {
		if p.runs(&p.s.Resources[i]) {
			count++
		}
	}
	return count
}

// leftWithoutRetry returns the refused retries of resources that have no other retry planned.
func (t *trial) leftWithoutRetry(due []status.Retry) []status.Retry {
	rest := t.s.WithOnly(t.allowed)
	return slices.DeleteFunc(slices.Clone(due), func(x status.Retry) bool {
		where := status.NoNode
		if t.s.Resources[x.Res].Instance != "" {
			where = x.Node
		}
		return !rest.NextRetry(x.Res, where).IsZero()
	})
}

func (t *trial) admitByNode(due []status.Retry) {
	for _, n := range t.s.NodesByName {
		t.admit(retriesOn(n, due))
	}
}

// admit allows as many of a batch of retries on one node as are harmless, bisecting the batch if necessary. They must also be
// harmless without the retries on other nodes, because the bans there return as soon as the resource runs.
func (t *trial) admit(batch []status.Retry) {
	if len(batch) == 0 {
		return
	}
	all := slices.Concat(t.allowed, batch)
	here := retriesOn(batch[0].Node, all)
	switch {
	case t.harmless(here) && (len(here) == len(all) || t.harmless(all)):
		t.allowed = all
	case len(batch) > 1:
		t.admit(batch[:len(batch)/2])
		t.admit(batch[len(batch)/2:])
	}
}

func retriesOn(n status.NodeID, all []status.Retry) []status.Retry {
	return slices.DeleteFunc(slices.Clone(all), func(x status.Retry) bool { return x.Node != n })
}

// harmless reports whether some retries move, stop or demote nothing that would otherwise stay.
func (t *trial) harmless(retries []status.Retry) bool {
	with := placeAll(t.s.WithOnly(retries), t.options)
	for i := range t.s.Resources {
		if r := &t.s.Resources[i]; t.without.keeps(r) && !with.keeps(r) && !r.FenceDevice {
			return false
		}
	}
	return true
}

// keeps reports whether a primitive that runs stays on its node, and is not demoted.
func (p *Placement) keeps(r *status.Resource) bool {
	if r.Kind != model.Primitive || len(r.Active) != 1 {
		return false
	}
	role := p.Role[r.Index]
	demoted := r.Role == status.RolePromoted && role != status.RolePromoted
	return p.Node[r.Index] == r.Active[0] && role > status.RoleStopped && !demoted
}
