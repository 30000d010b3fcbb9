package executor

import (
	"maps"
	"slices"

	"systole/resources"
)

// This file makes sure that a resource is stopped and monitored with the parameters that it was started with. If
// somebody changes the configuration, that affects only the next start. For example, an old address must be removed
// from the device on which it is, not from the newly configured one.

// cloneMetaKeys are the meta attributes that describe a clone instance. Agents need them, but the orders for a resource
// that was deleted from the configuration lack them.
var cloneMetaKeys = []string{
	"clone", "clone_max", "clone_node_max", "globally_unique", "notify", "promoted_max", "promoted_node_max", "master_max", "master_node_max",
}

// asRun returns the operation to run for an order: usually the ordered one, with the parameters that the resource was started
// with.
func (r *resource) asRun(o Order) resources.Op {
	op := o.Op
	switch {
	case r.seq == 0 && !r.mayArrive(): // it was not started or found here
		return op
	case op.Action == resources.ActionMigrateFrom && (r.mayArrive() || r.role > RoleUnknown): // use the parameters that the source announced
	case starts(op.Action) && (r.role != RoleStopped || r.mayArrive()) && r.differs(o):
		// The resource runs with other parameters than those ordered, so it must be stopped first; see orderStillDue.
		return r.ownStop()
	case starts(op.Action), op.Action == resources.ActionReload, op.Action == resources.ActionReloadAgent, op.Action == resources.ActionValidateAll:
		return op
	}
	op.Agent = r.op.Agent
	orderedParams := op.Params
	op.Params = maps.Clone(r.op.Params)
	for name, value := range orderedParams {
		if o.owns(name) {
			if op.Params == nil {
				op.Params = map[string]string{}
			}
			op.Params[name] = value
		}
	}
	op.Meta = maps.Clone(op.Meta)
	for _, key := range cloneMetaKeys {
		if value, kept := r.op.Meta[key]; kept && op.Meta[key] == "" {
			if op.Meta == nil {
				op.Meta = map[string]string{}
			}
			op.Meta[key] = value
		}
	}
	if op.Action == resources.ActionStop && o.StopTimeout == 0 && r.stopTimeout > resources.DefaultTimeout {
		op.Timeout = max(op.Timeout, r.stopTimeout) // the resource was deleted, so use its last known timeout
	}
	return op
}

// ownStop returns the stop operation for what runs here.
func (r *resource) ownStop() resources.Op {
	op := r.op
	op.Action, op.Interval, op.Timeout, op.CheckLevel = resources.ActionStop, 0, r.stopTimeout, 0
	return op
}

// differs reports whether an order has another agent or other parameters than what runs here.
func (r *resource) differs(o Order) bool {
	return o.Op.Agent != r.op.Agent || !maps.Equal(o.resourceParams(), r.op.Params)
}

// runsWith returns the agent and the parameters that the resource runs with after this job has started it.
func (j *job) runsWith() resources.Op {
	op := j.run
	op.Params = Order{Op: op, Own: j.order.Own}.resourceParams()
	return op
}

// orderStillDue reports whether the job ran a stop or probe with the old parameters in place of its order, and found
// the resource stopped. The ordered operation must then follow.
func (j *job) orderStillDue(role Role) bool {
	ordered := j.order.Op
	probedOld := j.run.IsProbe() && (j.run.Agent != ordered.Agent || !maps.Equal(j.run.Params, ordered.Params))
	return role == RoleStopped && j.cause == "" && (j.run.Action != ordered.Action || probedOld)
}

// owns reports whether a parameter belongs only to the ordered operation, not to the resource.
func (o Order) owns(name string) bool {
	return name == "OCF_CHECK_LEVEL" || slices.Contains(o.Own, name)
}

// resourceParams returns the parameters that belong to the resource, and not only to this operation.
func (o Order) resourceParams() map[string]string {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(o.Op.Params)), o.owns) {
		return o.Op.Params
	}
	params := maps.Clone(o.Op.Params)
	maps.DeleteFunc(params, func(name, _ string) bool { return o.owns(name) })
	return params
}

// neverBegun reports whether, according to a result, the agent was not run at all.
func neverBegun(res resources.Result) bool {
	switch res.Status {
	case resources.StatusNotInstalled, resources.StatusErrorHard, resources.StatusErrorFatal:
		return true
	}
	return false
}

// neverRan reports whether it is certain that the resource does not run here: nothing has started it since the boot or the
// last successful stop, and no probe has found it. If the agent is missing or refuses the parameters, it cannot have
// started anything either.
func (r *resource) neverRan() bool {
	return r.seq == 0 && !r.mayArrive() && (r.role == RoleStopped || refused(r.last))
}

// refused reports whether, according to a result, the agent could not be run or has refused the operation.
func refused(res resources.Result) bool {
	return neverBegun(res) || res.Status == resources.StatusDone && (res.Code == resources.ErrInstalled || res.Code == resources.ErrConfigured)
}
