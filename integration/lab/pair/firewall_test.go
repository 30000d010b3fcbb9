package pair

import (
	"net/netip"
	"slices"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// directorLines returns the lines of docs/lvs.md for ufw, for the site's address with these ports.
func (m *machines) directorLines(ports ...uint16) string {
	var virtual []netip.AddrPort
	for _, port := range ports {
		virtual = append(virtual, netip.AddrPortFrom(address, port))
	}
	lines, err := labcluster.DirectorFirewall("ufw", virtual, nil)
	m.must(err)
	return lines
}

// protect enables ufw on all machines, with the rules that a function returns for each.
func (m *machines) protect(rules func(*lab.Node) string) {
	m.must(m.Each(m.Nodes, func(n *lab.Node) error {
		_, err := m.try(n, rules(n)+labcluster.EnableUFW)
		return err
	}))
}

// protectFarm enables ufw with the ports of the README and of "Grow into a farm" in docs/website.md. The pair is its own
// director unless others are named.
func (m *machines) protectFarm(php []*lab.Node, directors ...*lab.Node) {
	pair, director := []*lab.Node{m.a, m.b}, m.directorLines(80, 443)
	if directors == nil {
		directors = pair
	}
	m.protect(func(n *lab.Node) string {
		rules := "ufw allow 7737; ufw allow 80,443/tcp\n"
		if i := slices.Index(pair, n); i >= 0 {
			rules += "ufw allow proto tcp from " + pair[1-i].Addr.String() + " to any port 7788\n"
			rules += "ufw allow 2049,3307,3308/tcp\n"
		}
		if php != nil && slices.Contains(slices.Concat(pair, php), n) {
			rules += "ufw allow 9000/tcp\n"
		}
		if slices.Contains(directors, n) {
			rules += director
		}
		return rules
	})
}
