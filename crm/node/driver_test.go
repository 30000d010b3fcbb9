package node

import (
	"slices"
	"testing"

	"systole/crm/control/controller"
)

// Operations that become ready one after the other while a commit is under way share the next
// one; the order of everything else stays.
func TestPendingRecordsShareACommit(t *testing.T) {
	pending := func(id int, node string) controller.Propose {
		return controller.Propose{ID: id, Change: controller.Pending{Orders: []controller.Order{{Node: node}}}}
	}
	batch := []controller.Propose{pending(1, "a"), pending(2, "b"), {ID: 3, Change: controller.NewDC{}}, pending(4, "c")}
	p, ids := mergeProposals(batch)
	if orders := p.Change.(controller.Pending).Orders; !slices.Equal(ids, []int{1, 2}) || len(orders) != 2 || orders[1].Node != "b" {
		t.Errorf("first entry: proposals %v, orders %v", ids, orders)
	}
	if _, ids := mergeProposals(batch[2:]); !slices.Equal(ids, []int{3}) {
		t.Errorf("second entry: proposals %v, want only who is DC", ids)
	}
}
