package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

// A resource that somebody declares failed is recovered once. The next plan leaves it alone.
func TestDeclaredFailureIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, append([]string{"cluster-delay", "60s"}, noFencing...)...)
		c.runsOn("r1", "a")
		c.until("settled", c.settled)
		starts := c.world.count("start r1 a")
		time.Sleep(2 * time.Second) // a newer second, in which nothing but the failure happens
		b := c.nodes["b"].backend()
		if _, err := b.Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceFail, Resource: "r1", Node: "a"}); err != nil {
			t.Fatal(err)
		}
		c.until("r1 is started again", func() bool { return c.world.count("start r1 a") == starts+1 && c.settled() })
		c.set("cluster-delay", "61s")
		time.Sleep(5 * time.Second)
		if again := c.world.count("start r1 a") - starts; again != 1 {
			t.Errorf("it was started %d times after one failure", again)
		}
	})
}
