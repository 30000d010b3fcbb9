package main

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// events are what can happen to a cluster, the common ones more than once. One that does not fit the cluster changes nothing.
var events = []func(story, *rand.Rand) story{
	story.nodeIsSet, story.nodeIsSet, story.nodeIsSet, story.nodeIsLost, story.nodeIsLost, story.nodeLeaves, story.nodeReturns,
	story.monitorFails, story.monitorFails, story.monitorFails, story.resourceIsSet, story.resourceIsSet, story.resourceIsSet,
	story.resourceIsBanned, story.resourceIsBanned, story.parameterChanges, story.resourceIsDeleted, story.clusterChanges,
}

// one is any element with one of some tags that passes a test, nil if there is none.
func one(r *rand.Rand, in *cib.Element, fits func(*cib.Element) bool, tags ...string) *cib.Element {
	all := slices.DeleteFunc(elements(in, tags...), func(e *cib.Element) bool { return fits != nil && !fits(e) })
	if len(all) == 0 {
		return nil
	}
	return pick(r, all...)
}

// member is the state of a cluster node that is up, or of one that is down. Remote and guest nodes are left alone: their state follows
// from their connections, and a guest that is lost while its connection and its machine are well does not occur.
func (s story) member(r *rand.Rand, up bool) *cib.Element {
	st := status.Unpack(s.root, s.now)
	return one(r, s.root, func(e *cib.Element) bool {
		n, ok := st.Node(e.Get("uname"))
		return ok && e.ID() != "" && n.Kind == status.Member && n.Online == up && (up || !n.Unclean)
	}, "node_state")
}

func (s story) resource(r *rand.Rand, tags ...string) *cib.Element {
	return one(r, s.root.Path("configuration", "resources"), nil, tags...)
}

func (s story) inject(kind simulate.ChangeKind, value, words string) story {
	root, _, err := simulate.Inject(s.root, []simulate.Change{{Kind: kind, Value: value}}, s.now)
	if err != nil {
		return s
	}
	return s.then(root, "%s", words)
}

func withTransient(state *cib.Element, name, value string) *cib.Element {
	return withChild(state, "transient_attributes", state.ID(), func(e *cib.Element) *cib.Element { return withValue(e, "instance_attributes", name, value) })
}

func (s story) nodeIsSet(r *rand.Rand) story {
	node, name := one(r, s.root.Path("configuration", "nodes"), nil, "node"), pick(r, "standby", "standby", "standby", "maintenance")
	if node == nil {
		return s
	}
	value := strconv.FormatBool(!cib.True(cib.Written(node, "instance_attributes", name)))
	return s.then(replaced(s.root, node, withValue(node, "instance_attributes", name, value)), "%s gets %s=%s", node.Get("uname"), name, value)
}

func (s story) nodeIsLost(r *rand.Rand) story {
	state := s.member(r, true)
	if state == nil {
		return s
	}
	return s.then(replaced(s.root, state, state.With("in_ccm", "false").With("crmd", "offline").With("join", "down")), "%s is lost", state.Get("uname"))
}

func (s story) nodeLeaves(r *rand.Rand) story {
	state := s.member(r, true)
	if state == nil {
		return s
	}
	return s.then(replaced(s.root, state, withTransient(state, "shutdown", strconv.FormatInt(s.now.Unix(), 10))), "%s shuts down", state.Get("uname"))
}

func (s story) nodeReturns(r *rand.Rand) story {
	state := s.member(r, false)
	if state == nil {
		return s.nodeIsLost(r)
	}
	s.root = replaced(s.root, state, state.WithChildren())
	return s.inject(simulate.NodeUp, state.Get("uname"), state.Get("uname")+" returns")
}

// monitorFails records a failure as a node does: under the number of the monitor's last result, but later.
func (s story) monitorFails(r *rand.Rand) story {
	well := func(op *cib.Element) bool {
		rc := op.Get("rc-code")
		expected := strings.Contains(op.Get("transition-key"), ":"+rc+":") // a monitor for role Stopped expects another
		return op.Get("operation") == "monitor" && op.Get("interval") != "0" && op.Get("op-status") == "0" && (rc == "0" || rc == "8") && expected
	}
	watched := func(e *cib.Element) bool { return slices.ContainsFunc(elements(e, "lrm_rsc_op"), well) }
	state := one(r, s.root, watched, "node_state")
	if state == nil {
		return s.nodeIsSet(r)
	}
	history := one(r, state, watched, "lrm_resource")
	op, rc, at := one(r, history, well, "lrm_rsc_op"), pick(r, "1", "7", "7"), strconv.FormatInt(s.now.Unix(), 10)
	failure := op.With("id", history.ID()+"_last_failure_0").With("rc-code", rc).With("last-rc-change", at).With("transition-magic", "0:"+rc+";"+op.Get("transition-key"))
	earlier := replaced(history, op, op.With("last-rc-change", strconv.FormatInt(s.now.Unix()-1, 10))) // old records have no time
	ops := slices.DeleteFunc(slices.Clone(earlier.Children()), func(e *cib.Element) bool { return e.ID() == failure.ID() })
	after, key := replaced(state, history, history.WithChildren(append(ops, failure)...)), history.ID()+"#monitor_"+op.Get("interval")
	after = withTransient(withTransient(after, "fail-count-"+key, "1"), "last-failure-"+key, at)
	interval, _ := time.ParseDuration(op.Get("interval") + "ms")
	return s.then(replaced(s.root, state, after), "the monitor of %s on %s fails with %s", history.ID(), state.Get("uname"), rc).reacting(r, history.ID(), "monitor", interval)
}

// reacting gives an operation that has failed another on-fail, every other time.
func (s story) reacting(r *rand.Rand, resource, task string, interval time.Duration) story {
	rsc := cib.FindID(s.root.Path("configuration", "resources"), status.BaseName(resource))
	if rsc == nil || rsc.Name() != "primitive" || r.IntN(2) == 0 {
		return s
	}
	how := pick(r, "ignore", "block", "stop", "restart", "standby", "fence", "demote")
	after := withChild(rsc, "operations", rsc.ID()+"-operations", func(ops *cib.Element) *cib.Element {
		for op := range ops.Each("op") {
			if ms, _ := effective.Millis(op.Get("interval")); op.Get("name") == task && int64(ms) == interval.Milliseconds() {
				return replaced(ops, op, op.With("on-fail", how))
			}
		}
		return ops.Append(cib.New("op", "id", rsc.ID()+"-reaction-"+task, "name", task, "interval", strconv.FormatInt(interval.Milliseconds(), 10)+"ms", "on-fail", how))
	})
	return s.then(replaced(s.root, rsc, after), "with on-fail=%s", how)
}

func (s story) resourceIsSet(r *rand.Rand) story {
	rsc := s.resource(r, "primitive", "group", "clone", "bundle")
	if rsc == nil {
		return s
	}
	v := pick(r, [2]string{"target-role", "Stopped"}, [2]string{"target-role", "Stopped"}, [2]string{"is-managed", "false"}, [2]string{"maintenance", "true"})
	if cib.Written(rsc, "meta_attributes", "target-role") == "Stopped" {
		v = [2]string{"target-role", "Started"}
	}
	return s.then(replaced(s.root, rsc, withValue(rsc, "meta_attributes", v[0], v[1])), "%s gets %s=%s", rsc.ID(), v[0], v[1])
}

// resourceIsBanned bans a resource from a node on which it is active.
func (s story) resourceIsBanned(r *rand.Rand) story {
	st, constraints := status.Unpack(s.root, s.now), s.root.Path("configuration", "constraints")
	active := slices.DeleteFunc(slices.Clone(st.Listing), func(i status.ResID) bool {
		return !st.Resources[i].IsActive() || st.Resources[i].Internal || st.Resources[i].Orphan
	})
	if len(active) == 0 || constraints == nil {
		return s
	}
	rsc := &st.Resources[pick(r, active...)]
	node := st.NameOf(pick(r, rsc.Active...))
	ban := cib.New("rsc_location", "id", "ban-"+strconv.Itoa(len(s.events)), "rsc", rsc.ID, "node", node, "score", "-INFINITY")
	if rsc.Promotable && r.IntN(2) == 0 {
		ban = ban.With("role", "Promoted")
	}
	return s.then(replaced(s.root, constraints, constraints.Append(ban)), "%s is banned from %s", rsc.ID, node)
}

func (s story) parameterChanges(r *rand.Rand) story {
	rsc := s.resource(r, "primitive")
	if rsc == nil {
		return s
	}
	return s.then(replaced(s.root, rsc, withValue(rsc, "instance_attributes", "changed", s.now.Format("150405"))), "a parameter of %s changes", rsc.ID())
}

func (s story) resourceIsDeleted(r *rand.Rand) story {
	rsc := s.resource(r, "primitive", "group", "clone")
	if rsc == nil {
		return s
	}
	return s.then(unconfigured(s.root, rsc), "%s is deleted", rsc.ID())
}

func (s story) clusterChanges(r *rand.Rand) story {
	options := s.root.Path("configuration", "crm_config")
	if options == nil || r.IntN(2) == 0 {
		return s.inject(simulate.Quorum, "false", "quorum is lost")
	}
	name := pick(r, "maintenance-mode", "stop-all-resources")
	return s.then(replaced(s.root, options, withValue(options, "cluster_property_set", name, "true")), "%s is set", name)
}
