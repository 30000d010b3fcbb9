package placement

import (
	"strings"

	"systole/crm/config/model"
)

// This file keeps a failover drill, a test that moves resources with temporary location constraints, from blocking a real
// failover.

// suspendedDrill reports whether l belongs to a drill and must be ignored, because a target node of the drill is unusable.
// Maintenance counts as unusable: the survivor of a pair plans as if its peer were online and in maintenance.
func (p *run) suspendedDrill(l *model.Location) bool {
	if !strings.HasPrefix(l.ID, model.DrillPrefix) {
		return false
	}
	for _, c := range p.s.Config.Constraints {
		pin, ok := c.(*model.Location)
		if !ok || !strings.HasPrefix(pin.ID, model.DrillPinPrefix) {
			continue
		}
		n, known := p.s.Node(model.NodeOf(pin.Source))
		usable := known && n.Online && !n.Unclean && !n.Unproven && !n.Standby && !n.Shutdown && !n.Maintenance
		if !usable {
			return true
		}
	}
	return false
}
