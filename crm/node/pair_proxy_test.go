package node

import (
	"strings"
	"testing"

	"systole/crm/control/pair"
)

func TestPairBesideAnARPProxy(t *testing.T) {
	for name, story := range map[string]func(c *testCluster, a, b *testNode){
		"the idle one dies": func(c *testCluster, a, b *testNode) {
			b.powerOff()
			c.stays("vip", a.name)
		},
		"the active one dies": func(c *testCluster, a, b *testNode) {
			a.powerOff()
			c.runsOn("vip", b.name)
			c.stays("vip", b.name)
		},
		"one boots alone": func(c *testCluster, a, b *testNode) {
			a.powerOff()
			b.powerOff()
			b.start(nil)
			c.runsOn("vip", b.name)
		},
		"the link is cut": func(c *testCluster, a, b *testNode) {
			c.sever()
			c.stays("vip", a.name)
			if got := b.mode().Report.Sentence(); !strings.Contains(got, "mac-"+a.name+" answers for the virtual IP vip") {
				c.t.Error(got)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.couple(t, takeover("addresses")...)
				a.proxy.Store(&pair.Responder{MAC: "router"})
				b.proxy.Store(&pair.Responder{MAC: "router"})
				c.until("both have seen the proxy", func() bool {
					return a.mode().Report.Proxied != "" && strings.Contains(b.mode().Report.Proxied, "router")
				})
				if r := b.mode().Report; !strings.Contains(r.Sentence(), "vip (from router)") || r.NeedsAttention() {
					t.Errorf("while together: %+v", r)
				}
				story(c, a, b)
			})
		})
	}
}
