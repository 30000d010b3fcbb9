package standby

import (
	"context"
	"slices"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file moves a virtual IP to a node on which its web site works. The holder, which is the node that has the
// address, marks the nodes on which the pages fail with a node attribute ([readiness.PageAttribute]). A location rule
// then keeps the address away from them. Without such a rule, nothing is marked.

const (
	// Within calmPeriod, a failure that follows the clients from node to node moves the address away and back, and no further.
	calmPeriod = 10 * time.Minute
	maxMoves   = 2
)

// steering has the facts from which the marks are decided.
type steering struct {
	holder string
	// works is true if the holder serves. isDown is true if it has an outage that the other machine need not share.
	works, isDown bool
	// hasWorked is true if the holder has served since the address arrived, so that its outage has not come with the clients.
	hasWorked   bool
	recentMoves int // within calmPeriod
	standbys    map[string]standbyState
}

// marks returns whether each node is to be marked. A node that is left out stays as it is.
func (s steering) marks() map[string]bool {
	marks := map[string]bool{}
	mayMove := s.hasWorked || s.recentMoves < maxMoves
	for node, standby := range s.standbys {
		switch {
		case standby.passes && s.isDown && mayMove: // move the address there
			marks[node], marks[s.holder] = false, true
		case standby.passes && s.works:
			marks[node] = false
		case standby.fails && s.works: // not even a pause of this node's server is to send the clients there
			marks[node] = true
		}
	}
	if s.works {
		marks[s.holder] = false
	}
	return marks
}

// steer brings the marks up to date, after an inspection of this node and the standbys.
func (h *localAddress) steer(ctx context.Context) {
	if !h.FollowsPages {
		return
	}
	reachable, certificate := h.results.get(h.id(readiness.Reachable, "")), h.results.get(h.id(readiness.Certificate, ""))
	// Only a web site is moved, because other servers may hold data. The standby's servers are asked for the same
	// pages, also if their port is closed here.
	isSite := slices.ContainsFunc(h.visits, func(v *visit) bool { return v.IsPage() })
	s := steering{holder: h.Node, standbys: map[string]standbyState{}}
	s.works = reachable.fault == nil && !reachable.inconclusive && !certificate.isOutage()
	if isSite {
		failsLocally := reachable.isOutage() && h.seesOwnFault()
		s.isDown = failsLocally || certificate.isOutage()
	}
	for node, standby := range h.standbys {
		if standby.passes && !standby.routed { // it needs a default route if any node has had one for the address
			standby.passes = !h.recall().Routed
		}
		s.standbys[node] = standby
	}
	recent := lists.Filter(h.recall().Moves, func(at time.Time) bool { return time.Since(at).Abs() < calmPeriod })
	s.hasWorked, s.recentMoves = h.hasWorked, len(recent)
	marks := s.marks()
	if marks[h.Node] && !h.isMarked(h.Node) {
		h.cfg.Log.Warn("the site fails on this node and works on another, so its address moves", "rsc", h.Resource)
		past := h.remember(func(past *addressHistory) { past.Moves = append(recent, time.Now()) })
		h.handOver(ctx, past)
	}
	for _, node := range append(h.standbyNames(), h.Node) { // the holder comes last, because its mark moves the address
		if mark, isDecided := marks[node]; isDecided && mark != h.isMarked(node) {
			h.cfg.setAttribute(ctx, node, command.AttrChange{Name: readiness.PageAttribute(h.Resource), Value: string(resources.Failing), Delete: !mark})
		}
	}
}

// seesOwnFault reports whether this node fails without the network. If only others are shut out, a move would hide the cause, which
// may be a rule for this address that no check of a standby can find.
func (h *localAddress) seesOwnFault() bool {
	return h.host.LacksRoute || slices.ContainsFunc(h.withVisits(), func(o readiness.Observation) bool {
		return o.Local.Outcome == readiness.Refused || slices.ContainsFunc(o.Visits, readiness.Visit.Fails)
	})
}

func (h *localAddress) isMarked(node string) bool {
	return command.RecordOf(h.cfg.CIB(), node).Attribute(readiness.PageAttribute(h.Resource)) != ""
}

func (h *localAddress) standbyNames() (nodes []string) {
	for _, s := range h.Standbys {
		nodes = append(nodes, s.Node)
	}
	return nodes
}

// handOver gives the standbys the history. One that misses it gets it with its next inspection.
func (h *localAddress) handOver(ctx context.Context, past addressHistory) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tryRoute.AskAll(ctx, h.cfg.Peers, h.standbyNames(), tryRequest{Resource: h.Resource, History: &past})
}
