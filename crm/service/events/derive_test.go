package events

import (
	"testing"
	"time"

	"systole/crm/service/alerts"
	"systole/resources"
)

func TestDegradedIsNoFailure(t *testing.T) {
	result := alerts.Event{Kind: alerts.Resource, Task: "monitor", Interval: time.Second, Resource: "disk", Node: "a", RC: int(resources.Degraded), Reason: "syncing"}
	if got, want := operationText(result), "monitor of disk warns on a: syncing"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
