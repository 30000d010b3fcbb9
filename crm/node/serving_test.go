package node

import (
	"slices"
	"testing"
	"testing/synctest"
)

// Health knows a clone by its primitive, and not by the instance that a node happens to run.
func TestServingNamesPrimitives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		n := c.dc()
		n.change(t, create(`<clone id="webs">`+quick("web")+`</clone>`))
		c.until("web runs", func() bool { return len(n.exec.Active()) == 1 && c.settled() })
		if got := n.api.overview.local.serving(); !slices.Equal(got, []string{"web"}) {
			t.Errorf("the node serves %v", got)
		}
	})
}
