package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/consensus/command"
)

// A node reads a large CIB from its own copy. That must have what another node has just written.
func TestLargeCIBIsReadUpToDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, "stonith-enabled", "false", "maintenance-mode", "true")
		c.allIn()
		dc, b := c.dc(), c.nodes["b"]
		e := dc.gateway.entry(command.KindResult)
		for i := range 2000 {
			e.Results = append(e.Results, command.Result{Node: "c", Incarnation: "1", Call: i + 1, Resource: fmt.Sprint("old", i), Operation: "stop"})
		}
		if _, err := dc.gateway.proposeUntilDone(t.Context(), e); err != nil {
			t.Fatal(err)
		}
		c.until("b has a large CIB", func() bool { return isLarge(b.CIB()) })
		dc.change(t, create(quick("newest")))
		if r, err := b.Backend().CIB(t.Context(), false); err != nil || !strings.Contains(r.XML, "newest") || !isLarge(b.CIB()) {
			t.Errorf("read version %s, error %v; the DC has %v", r.Version, err, dc.CIB().Version())
		}
	})
}
