package monitor

import (
	"testing"

	"systole/crm/view/display"
)

func TestFenceDevicesComeLast(t *testing.T) {
	board := display.Board{Resources: []display.ResourceState{{ID: "bmc", Agent: "stonith:fence_ipmilan"}, {ID: "vip"}}}
	if rows := (filter{}).shown(&Snapshot{Board: board}); len(rows) != 2 || rows[0].ID != "vip" {
		t.Errorf("got %+v, want vip before bmc", rows)
	}
}
