// Package atrest has the three checks that the simulation and "make chaos" make whenever the faults have ended:
//
//   - whatever the status calls started really runs, and whatever nobody has stopped on purpose runs ([Running.Matches],
//     [Running.Serves]);
//   - each recipient that answers has been told exactly the problems that are open ([Recipient.Knows]);
//   - the repair of a fault has stopped no service that was running alone ([Running.Alone], [Running.Survive]).
//
// They find facts that are passed on once and then forgotten, which only shows on a cluster that outlives its faults.
// The package only compares. Its callers observe the machines, and decide how long to wait.
package atrest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// FailureTimeout is the failure-timeout that the templates write.
const FailureTimeout = 2 * time.Minute

// The meta attributes that the templates write for a resource that runs on one machine, and for one that runs on all.
const (
	SingleMeta = "resource-stickiness=100 migration-threshold=3 failure-timeout=2min failure-retry=1s"
	CloneMeta  = "resource-stickiness=100 migration-threshold=1 failure-timeout=2min failure-retry=1s"
)

// Instance is a primitive on one node.
type Instance struct{ Resource, Node string }

func (i Instance) String() string { return i.Resource + " on " + i.Node }

// Running is what really runs at one moment, whatever the daemons believe. The value identifies one uninterrupted run of
// the instance, as a process ID does.
type Running map[Instance]string

// Service is a set of primitives that serve clients only if they all run on the same node.
type Service struct {
	Resources []string
	Cloned    bool // it runs on every node
}

func (r Running) instances() []Instance {
	return slices.SortedFunc(maps.Keys(r), func(a, b Instance) int { return strings.Compare(a.String(), b.String()) })
}

// nodes returns the nodes on which the whole service runs.
func (r Running) nodes(s Service) (nodes []string) {
	for _, i := range r.instances() {
		missing := func(resource string) bool { return r[Instance{resource, i.Node}] == "" }
		if i.Resource == s.Resources[0] && !slices.ContainsFunc(s.Resources, missing) {
			nodes = append(nodes, i.Node)
		}
	}
	return nodes
}

// Matches checks that each instance runs that the status in a CIB calls started.
func (r Running) Matches(c *cib.CIB, now time.Time) (err error) {
	s := status.Unpack(c.Root(), now)
	for _, rsc := range s.Resources {
		if rsc.Kind != model.Primitive || rsc.FenceDevice || rsc.Failed {
			continue
		}
		for _, n := range rsc.Active {
			if i := (Instance{rsc.BaseID, s.Nodes[n].Name}); r[i] == "" {
				err = errors.Join(err, fmt.Errorf("the status calls %v started, but it does not run", i))
			}
		}
	}
	return err
}

// Serves checks that each service runs on one node or, if it is cloned, on all nodes of a cluster of this size.
func (r Running) Serves(services []Service, size int) (err error) {
	for _, s := range services {
		want := 1
		if s.Cloned {
			want = size
		}
		if on := r.nodes(s); len(on) != want {
			err = errors.Join(err, fmt.Errorf("nobody has stopped %v, but it runs on %v instead of %d nodes", s.Resources, on, want))
		}
	}
	return err
}

// Alone returns the instances that a repair must not stop: those of the services that have no second copy to give way to.
// Only what has run since an earlier moment counts, because the fault itself may yet stop the rest.
func (r Running) Alone(services []Service, earlier Running) Running {
	alone := Running{}
	for _, s := range services {
		on := r.nodes(s)
		if len(on) > 1 && !s.Cloned {
			continue
		}
		for _, node := range on {
			interrupted := func(resource string) bool { i := Instance{resource, node}; return r[i] != earlier[i] }
			if slices.ContainsFunc(s.Resources, interrupted) {
				continue
			}
			for _, resource := range s.Resources {
				alone[Instance{resource, node}] = r[Instance{resource, node}]
			}
		}
	}
	return alone
}

// Survive checks that none of the instances has been interrupted by a later moment.
func (r Running) Survive(later Running) (err error) {
	for _, i := range r.instances() {
		if later[i] != r[i] {
			err = errors.Join(err, fmt.Errorf("the repair has stopped %v, which was running alone", i))
		}
	}
	return err
}
