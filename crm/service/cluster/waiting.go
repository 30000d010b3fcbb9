package cluster

import (
	"errors"
	"fmt"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
)

// This file explains, in the status and as a problem, why the cluster does not admit this node.

// noteWaiting saves the reason if err is a temporary refusal of [Server.Enter].
func (s *Server) noteWaiting(err error) {
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeTemporary {
		s.waiting.Store(new(fmt.Sprintf("Node %s cannot join yet: %s.", s.o.Dir.Identity().Node, refusal.Message)))
	}
}

// lockedOut reports whether the other nodes have replaced the CA without this one: one has recently refused this node's
// certificate as too old, and this node has no working DC. Each round of [Server.Run] refreshes oldCA.
func (s *Server) lockedOut() bool {
	refused := s.oldCA.Load()
	if refused == nil || time.Since(*refused) > 4*maxReconcileInterval {
		return false
	}
	dc, active := s.o.Host.DC()
	isDCWithoutLease := dc == s.o.Dir.Identity().Node && !active
	return dc == "" || isDCWithoutLease
}

// joinAgain returns the instructions for a node that has missed the replacement of the CA.
func (s *Server) joinAgain(node string) string {
	return fmt.Sprintf(`Stop systoled on %s and delete %s there, run "crm cluster remove %[1]s" on another node, `+
		"and join %[1]s again with a new token", node, s.o.Dir.Path())
}

// JoinWarnings returns one warning while the DC keeps this node waiting, or the other nodes refuse its certificate.
func (s *Server) JoinWarnings() []string {
	if s.lockedOut() {
		self := s.o.Dir.Identity().Node
		return []string{"Node " + self + " is locked out, because the cluster has replaced the CA without it. " + s.joinAgain(self) + "."}
	}
	sentence := s.waiting.Load()
	if sentence == nil {
		return nil
	}
	return []string{*sentence}
}

// JoinProblems returns the warning of [Server.JoinWarnings], if any, as a problem.
func (s *Server) JoinProblems() (all []problem.Problem) {
	self := s.o.Dir.Identity().Node
	summary := "Node " + self + " is waiting to join the cluster"
	if s.lockedOut() {
		summary = "Node " + self + " must join the cluster again"
	}
	for _, sentence := range s.JoinWarnings() {
		all = append(all, problem.Problem{Kind: problem.Machine, Subject: "join", SeenBy: self, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: summary, Cause: sentence, Nodes: []string{self}})
	}
	return all
}
