package readiness

import "fmt"

// This file judges the faults of a machine that only clients from outside would meet, such as a missing default route.

// Host has the facts about the machine with a virtual IP that no request from inside the cluster would show.
type Host struct {
	// LacksRoute is true if it has no default route with a router that answers, although some node with the address has had one.
	LacksRoute bool
	// StandbyHasRoute is true if a standby has one now.
	StandbyHasRoute bool
	// ClosedPorts is the text of the finding that its firewall blocked the client ports when it was a standby. It is ""
	// if there was no such finding, or if another node has probed the machine since.
	ClosedPorts string
	// HasClients is true if it has been seen to answer another host since such a fault was found.
	HasClients bool
}

// IsUnproven reports whether only a real client could show that the machine serves.
func (h Host) IsUnproven() bool { return (h.LacksRoute || h.ClosedPorts != "") && !h.HasClients }

// JudgeHost adds the faults of the machine to a [Reachable] finding. Each is an outage until a real client is seen.
func (a Address) JudgeHost(f Finding, h Host) Finding {
	noRoute := Finding{Key: f.Key, Node: f.Node, Pages: f.Pages, Remedy: "Restore the default route on " + a.Node + "."}
	const routeText = "%s has no default route that works, so clients in other networks get no answer"
	switch {
	case f.Verdict == Faulty: // the outage that is already known stays the finding
	case h.LacksRoute && !h.HasClients:
		return noRoute.With(Faulty, fmt.Sprintf(routeText, a.Node))
	case h.ClosedPorts != "" && !h.HasClients:
		closed := Finding{Key: f.Key, Node: f.Node, Pages: f.Pages, Confirmed: true}
		closed.Remedy = "Open the clients' ports in the firewall on " + a.Node + "."
		return closed.With(Faulty, "No client has been seen since the failover, and before it, "+h.ClosedPorts)
	case h.LacksRoute && h.StandbyHasRoute: // some clients are served, so an outage is not certain
		return noRoute.With(Unreached, fmt.Sprintf(routeText, a.Node))
	}
	return f
}
