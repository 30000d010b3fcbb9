package controller

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// This file decides which proof the coordinator (DC) needs before it treats a lost node's resources as stopped, and starts them
// elsewhere. That depends on the configuration, and on what the node may be running (activeresources.go).

// Proof is what the DC waits for in a cluster of three or more voters. An administrator's confirmation is always enough.
type Proof uint8

// The proofs.
const (
	ByFencing      Proof = iota // a fence device or the watchdog has switched the node off
	ByTimeout                   // the node has had the time to stop everything
	ByConfirmation              // an administrator must confirm: there is no fencing, and unfenced-takeover=confirm
	NoProof                     // nothing that the node may be running needs proof
)

// NeedsFencing is the node attribute which, if false, allows [NoProof] for a node that is no witness.
const NeedsFencing = "needs-fencing"

// WantsFencing reads [NeedsFencing] from a node's attributes.
func WantsFencing(node effective.Attributes) bool { return effective.TruthOr(node[NeedsFencing], true) }

// ProofFor returns the proof that would be needed if the node were lost now.
func ProofFor(doc *cib.CIB, node string, now time.Time) Proof {
	c := &Controller{cib: doc, now: now}
	return c.findProof(node)
}

// idleWitness reports whether a node only votes and runs nothing. It is false in a pair that has lost contact, where
// this node may lack the peer's newest history.
func (c *Controller) idleWitness(node string) bool {
	return !c.apart && command.IsIdleWitness(c.cib.Root(), node)
}

// cachedProof is the result of findProof for one version of the CIB.
type cachedProof struct {
	of *cib.CIB
	Proof
}

func (c *Controller) proofFor(node string) Proof {
	m := c.member(node)
	if m.proof.of != c.cib {
		m.proof = cachedProof{c.cib, c.findProof(node)}
	}
	return m.proof.Proof
}

func (c *Controller) findProof(node string) Proof {
	r := c.record(node)
	waits := c.options().UnfencedTakeover() == options.TakeoverOnConfirmation && !r.Silent()
	switch {
	case c.idleWitness(node), c.needsNoFencing(r):
		return NoProof
	case c.fencingEnabled():
		return ByFencing
	case waits && slices.ContainsFunc(c.activeResources(r), activeResource.writesData):
		return ByConfirmation
	}
	return ByTimeout
}

// needsNoFencing reports whether a node has needs-fencing=false, and may run nothing that needs proof.
func (c *Controller) needsNoFencing(r command.NodeRecord) bool {
	attributes := effective.Read(c.cib.Root(), c.now).Node(r.Name)
	if c.apart || WantsFencing(attributes) || r.FenceRequest() != "" {
		return false
	}
	return len(c.needingProof(r)) == 0
}

// needingProof returns the node's resources that cannot start elsewhere before the node is known to be off.
func (c *Controller) needingProof(r command.NodeRecord) []activeResource {
	return slices.DeleteFunc(c.activeResources(r), func(h activeResource) bool {
		movesAnyway := c.fencingEnabled() && !h.sharesData && c.promisedQuick(r).Has(h.id)
		return movesAnyway || h.mayRunTwice()
	})
}

// NeedsProofFor lists the primitives that would make fencing or a confirmation necessary if the node were lost, even with
// needs-fencing=false. It leaves out primitives that have not been probed there yet.
func NeedsProofFor(doc *cib.CIB, node string, now time.Time) (ids []string) {
	c := &Controller{cib: doc, now: now}
	proof := c.findProof(node)
	for _, h := range c.needingProof(c.record(node)) {
		waits := proof == ByFencing || proof == ByConfirmation && h.writesData()
		if id := status.BaseName(h.id); waits && !h.unprobed && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// nodeTimedOut notes that a lost node has had the time to stop everything. Only [Controller.findProof] decides whether that is proof.
func (c *Controller) nodeTimedOut(node string) {
	c.member(node).apply(isProven)
	if c.proofFor(node) == ByTimeout {
		c.logEvent(Info, "the lost node's resources are now known to be stopped", "node", node)
	}
}

// excuseIfHarmless marks a lost node that needs no proof as excused. It waits until the loss is recorded in the CIB, because
// users would otherwise read that the node was shut down.
func (c *Controller) excuseIfHarmless(node string) {
	l := c.stateOf(node)
	missing := l.mayStillRun() || l == proven
	if missing && !c.record(node).Online && c.proofFor(node) == NoProof {
		c.member(node).apply(isExcused)
	}
}
