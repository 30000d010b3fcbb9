package standby

import (
	"context"
	"testing"
	"testing/synctest"

	"systole/resources"
)

func TestSlowOperationHoldsUpOnlyItsOwnAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		slow := resources.AgentID{Type: "mysql"}
		g.beginOperation(slow)
		for agent, want := range map[resources.AgentID]bool{slow: false, anyAgent: false, noAgent: true, {Type: "nginx"}: true} {
			if got := g.whenQuietWithTimeout(t.Context(), agent, func(context.Context) {}); got != want {
				t.Errorf("%v is checked: %t", agent, got)
			}
		}
	})
}
