package lvs

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources"
)

// FarmText summarizes the roles in a farm, the load-balanced web site of the template lamp-pair: which nodes serve visitors,
// and which node is active, that is, has the database. An example is "Visitors: a b c; files and database: b". It uses only
// the CIB, and not the directors' health checks. It returns "" if the cluster has no farm.
func FarmText(s *status.Status) string {
	farm, isFarm := catalog.FarmOf(s)
	if !isFarm {
		return ""
	}
	webs := slices.DeleteFunc(slices.Clone(farm.Webs), func(name string) bool {
		n, _ := s.Node(name)
		w := weightOf(s, n)
		hasZeroWeight := w.Set && w.Number == 0
		return w.Drain || hasZeroWeight || isCutOff(n)
	})
	phps := slices.DeleteFunc(slices.Clone(farm.PHPs), func(name string) bool {
		n, _ := s.Node(name)
		return isCutOff(n)
	})
	activeNode := cmp.Or(farm.Active, "none")
	orActive := func(nodes []string) string { return cmp.Or(strings.Join(nodes, " "), activeNode) }
	text := "Visitors: " + orActive(webs)
	if farm.Active == "" || !hasAddress(s) {
		text = "Visitors: none"
	}
	if farm.PHPs != nil && !slices.Equal(farm.PHPs, farm.Webs) {
		text += "; PHP: " + orActive(phps)
	}
	if farm.OwnsFiles {
		return text + "; files and database: " + activeNode
	}
	return text + "; database: " + activeNode
}

// hasAddress reports false only if the farm's virtual IP is configured but stopped.
func hasAddress(s *status.Status) bool {
	vip, found := s.Resource(catalog.Lamp.ID(catalog.VIP))
	return !found || vip.IsActive()
}

// isCutOff reports whether a node's last monitor found that it cannot reach the active machine.
func isCutOff(n *status.Node) bool {
	for op := range command.ReadRecord(n.State).History(catalog.Lamp.ID(catalog.FarmGate)).Monitors() {
		if op.Degraded() && op.Impact() == resources.ImpactCutOff {
			return true
		}
	}
	return false
}
