package keepalived

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

// An address that was configured by hand follows its device too: without a watcher, a failure-timeout or a monitor that is ever due.
func TestAddressByHand(t *testing.T) {
	long(t)
	p, c := systole(t, site{name: "by-hand"}, func(_ *pair, c *nscluster.Cluster) error {
		file := filepath.Join(c.Nodes[0].Dir, "site.crm")
		must(t, os.WriteFile(file, []byte(`primitive vip ocf:systole:IPaddr2 params ip=10.1.0.101 cidr_netmask=24 nic=eth1 op monitor interval=1h
location vip-on-a vip 10: a
property stonith-enabled=false two-node-takeover=addresses
`), 0o600))
		return c.Change(t.Context(), c.Nodes[0], "configure", "load", "update", file)
	})
	const reload = "reload"
	for _, s := range []struct {
		step
		owner string
	}{
		{step{0, power, ""}, "a"}, {step{1, power, ""}, "a"},
		{step{0, "eth1", unplugged}, "b"}, {step{0, "eth1", ""}, "a"},
		{step{0, "eth1", deleted}, "b"}, {step{1, "eth1", down}, ""}, {step{1, "eth1", ""}, "b"},
		{step{0, reload, ""}, "b"}, {step{0, "eth1", ""}, "a"},
	} {
		began := time.Now()
		if s.part == reload {
			must(t, c.Reload(t.Context(), c.Nodes[s.machine]))
		} else {
			must(t, p.do(s.step))
		}
		for owners(p.holdings()) != s.owner {
			if time.Sleep(10 * time.Millisecond); time.Since(began) > waitTimeout {
				t.Fatalf("%v: %v, want the address on %q", s.step, p.holdings(), s.owner)
			}
		}
		t.Logf("%v: on %q after %v", s.step, s.owner, time.Since(began).Round(time.Millisecond))
		if slices.Contains([]string{power, reload}, s.part) {
			must(t, c.AwaitOnline(t.Context()))
		}
	}
}
