package placement

import (
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// tickets applies the rsc_ticket constraints whose ticket is not granted to this site, or is in standby.
func (p *run) tickets() {
	for _, c := range p.s.Config.Constraints {
		t, ok := c.(*model.Ticket)
		if !ok || !p.ev.InEffect(t.Source) {
			continue
		}
		index := slices.IndexFunc(p.s.Tickets, func(own status.Ticket) bool { return own.ID == t.Ticket && own.Granted })
		standby := index >= 0 && p.s.Tickets[index].Standby
		if index >= 0 && !standby {
			continue
		}
		for _, subject := range p.setTargets(t.Role, append([]model.Set{{Members: []string{t.Resource}}}, t.Sets...)...) {
			p.applyLossPolicy(subject.r, t, roleFilter(subject.role), standby)
		}
	}
}

// applyLossPolicy applies loss-policy to a resource and its descendants. For a ticket in standby, they count as inactive.
func (p *run) applyLossPolicy(r status.ResID, t *model.Ticket, role status.Role, standby bool) {
	rsc := &p.s.Resources[r]
	if len(rsc.Children) > 0 {
		for _, c := range rsc.Children {
			p.applyLossPolicy(c, t, role, standby)
		}
		if role == status.RolePromoted {
			p.noPromotion[r] = true
		}
		return
	}
	policy := strings.ToLower(t.LossPolicy)
	if policy == "" && role == status.RolePromoted {
		policy = "demote"
	}
	if policy == "fence" && !p.s.Options.Fencing {
		policy = "stop"
	}
	why := Reason{Kind: TicketMissing, ID: t.Ticket, Text: "no ticket " + t.Ticket}
	switch {
	case standby:
		why.Kind = TicketStandby
		why.Text = "ticket " + t.Ticket + " is in standby"
	case rsc.IsActive():
		why.Text = "loss of ticket " + t.Ticket
	}
	roleMatches := role == status.RoleUnknown || role == rsc.Role
	switch active := rsc.IsActive() && !standby; {
	// No ban: either only promotion is forbidden (see noPromotion), or the resource is not in the role that the ticket guards.
	case role == status.RolePromoted && (policy == "demote" || !active && policy != "stop"), active && policy == "fence" && !roleMatches:
		return
	case active && policy == "freeze":
		p.Frozen[r] = p.Frozen[r] || roleMatches
		return
	case active && policy == "fence":
		for _, n := range rsc.Active {
			p.Fence = append(p.Fence, Fencing{n, "deadman ticket was lost"})
			p.usable[n] = false
		}
	}
	p.banEverywhere(r, why)
}
