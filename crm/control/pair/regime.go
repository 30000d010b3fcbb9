package pair

// This file has all that the rest of a node knows of the pair.

// Mode is the rules under which a node works at one moment. The zero value is that of a cluster with a majority.
type Mode struct {
	// Paired says that the two-node rules are in force: votes are given back by resigning, and not moved by the DC.
	Paired bool
	// SparesOne says that the cluster goes on without either node, although it has no majority then.
	SparesOne bool
	// KeepsRunning says that the node must promise the policy ignore (rule P4).
	KeepsRunning bool
	// PlansNothing says that the leader of the shared log must not act as DC (rules P9 to P11).
	PlansNothing bool
	// Prolongs says that the peer cannot be the only voter, so that this node may prolong the leases of auxiliaries (rule A2).
	Prolongs bool
	// Disconnected says that the node follows no other DC.
	Disconnected bool
	// Scope limits what it may run while it is the DC of a branch; nil otherwise.
	Scope *Scope
	// Waits says that it goes on only with another node, or with proof that that node is off.
	Waits bool
	// RidingOut says that the other node may be back in a moment, so that nobody is alerted yet.
	RidingOut bool
	// RefusesChanges says that no change of the configuration can be made until then.
	RefusesChanges bool
	// Needed is the node without which the log does not work; only cutting its power is proof. Resigned is one that has given its vote back.
	Needed, Resigned string
	// Report is for people.
	Report Report
}

// Mode returns the one that follows from a decision. The marks of rule P9 count at once, and may be newer than the decision.
func (d Decision) Mode(report Report, scope *Scope, dirty, peerDirty bool) Mode {
	s := d.State
	r := Mode{
		Paired:         s != Unpaired,
		SparesOne:      s == Together,
		KeepsRunning:   d.Actions.Ignore,
		PlansNothing:   s.Secluded() || s == Inviting || dirty || (peerDirty && d.Facts.VoteRole == Voter),
		Prolongs:       d.Actions.Arm || s.Sole(),
		Disconnected:   s.Secluded(),
		Scope:          scope,
		Waits:          s != Unpaired && Waits(report.Shown()),
		RefusesChanges: s.Apart() || s.evicted() || (s == Listening && d.Facts.PeerMissing()),
		RidingOut:      d.Facts.RidingOut,
		Report:         report,
	}
	if d.Facts.VoteRole != NoPair && !s.leads() {
		r.Needed = report.Peer
	}
	if d.Facts.peerIs(Resigned) {
		r.Resigned = report.Peer
	}
	return r
}

// Needs says whether a node is [Mode.Needed].
func (r Mode) Needs(node string) bool { return node != "" && node == r.Needed }

// ResignationIsOver says whether the peer has taken the vote of a machine that leaves, or cannot take it.
func (d Decision) ResignationIsOver() bool {
	f := d.Facts
	bothLeave := d.State == Resigned && f.Peer == Resigned
	peerCanTakeIt := f.Contact == InTouch && !f.PeerTooOld && !d.State.Secluded() && !f.Peer.evicted() && !bothLeave
	return f.Leaving && (f.VoteRole != Voter || !peerCanTakeIt)
}
