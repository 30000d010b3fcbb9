package failover

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// keepalived uses VRRP 2 with an advertisement every second by default. Its fast setting is VRRP 3 with one every 50 ms;
// with shorter intervals it changed the master without a fault.
func keepalived(nodes int, s setting) peer {
	version, interval := 2, 1.0
	if s == fast {
		version, interval = 3, 0.05
	}
	name := "keepalived"
	if nodes == 2 {
		name += ", a pair"
	}
	start := func(_ context.Context, n *netlab.Node) error {
		_, err := n.Spawn(nil, "keepalived.log", "keepalived", "--dont-fork", "--log-console", "--no-syslog", "--use-file", "/run/keepalived.d/keepalived.conf")
		return err
	}
	return peer{
		name: fmt.Sprintf("%s, VRRP %d, %g s", name, version, interval), nodes: nodes, slow: s == byDefault,
		programs: []string{"keepalived", "nginx"}, packages: "keepalived nginx",
		install: func(n *netlab.Node, all []*netlab.Node) error {
			dir := filepath.Join(n.Dir, "keepalived.d")
			n.Binds["/run/keepalived.d"] = dir
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			priority := 100
			for i, other := range all {
				if other == n {
					priority += 10 * i
				}
			}
			return os.WriteFile(filepath.Join(dir, "keepalived.conf"), fmt.Appendf(nil, `global_defs {
	router_id %s
	vrrp_version %d
}
vrrp_instance address {
	state BACKUP
	nopreempt
	interface eth0
	virtual_router_id 51
	priority %d
	advert_int %g
	virtual_ipaddress {
		%s
	}
}
`, n.Name, version, priority, interval, nscluster.VIP), 0o644)
		},
		start: start, stop: terminate("keepalived"),
		leave: terminate("keepalived"), back: start,
	}
}
