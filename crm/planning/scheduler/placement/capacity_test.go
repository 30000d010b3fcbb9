package placement_test

import (
	"fmt"
	"testing"

	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// TestCapacityThatANodeLacks: there is nothing to take from, so nothing can be left over.
func TestCapacityThatANodeLacks(t *testing.T) {
	s := world(t, `property stonith-enabled=false placement-strategy=utilization
primitive a ocf:pacemaker:Dummy utilization cpu=1 mem=-3
node n1 utilization cpu=4
@node n1
`)
	var left string
	for _, c := range placement.Place(s, placement.Options{}).Capacities {
		if c.What == "Remaining" && c.Resource == status.NoRes {
			left = fmt.Sprint(c.Values)
		}
	}
	if want := "[{cpu 3} {mem 0}]"; left != want {
		t.Errorf("left: %s, want %s", left, want)
	}
}
