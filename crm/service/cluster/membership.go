package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/service/rpc"
)

// This file changes the membership: the DC admits a node that has joined, and removes one that leaves or is evicted.

// enterReply is the answer to [Server.Enter]. A node that is not the DC only returns the DC's name.
type enterReply struct {
	Admitted bool   `json:"admitted"`
	DC       string `json:"dc,omitempty"`
}

// enterInterval is the pause between two attempts of [Server.Enter]. A cluster that is starting has no DC for a second or two.
const enterInterval = time.Second

// Enter asks the DC to admit this node, and retries until it is admitted or ctx ends. Call it at startup if Raft's configuration
// lacks this node or its address. A permanent refusal is returned as an *[api.Error], or wraps transport.ErrRevoked.
func (s *Server) Enter(ctx context.Context, e Entrant) error {
	defer s.waiting.Store(nil)
	presumedDC := ""
	lastLogged := ""
	for {
		var lastErr error
		if _, self := s.o.Host.DC(); self { // the DC must record its own new address, or joining machines cannot find it
			lastErr = s.o.Host.Admit(ctx, e)
			if lastErr == nil {
				return nil
			}
		}
		for _, node := range s.peersToAsk(presumedDC) {
			r, err := askPeer(ctx, s, node, enterRoute, e)
			if refusal, ok := errors.AsType[*api.Error](err); ok && isPermanent(refusal) {
				return refusal
			}
			if errors.Is(err, transport.ErrRevoked) {
				return err
			}
			if err == nil && r.Admitted {
				return nil
			}
			s.noteWaiting(err)
			if r.DC != "" && r.DC != presumedDC {
				presumedDC = r.DC
				lastErr = nil
				break // the next round begins with the DC that this node has named
			}
			lastErr = errors.Join(lastErr, err)
		}
		if lastErr != nil && lastErr.Error() != lastLogged {
			lastLogged = lastErr.Error()
			s.o.Log.Warn("waiting to be admitted to the cluster", "err", lastErr)
		}
		if !wake.Sleep(ctx, enterInterval) {
			return context.Cause(ctx)
		}
	}
}

// isPermanent reports whether retrying cannot overcome a refusal.
func isPermanent(e *api.Error) bool {
	return slices.Contains([]int{api.CodeExists, api.CodeConfig, int(exit.Protocol)}, e.Code)
}

// peersToAsk returns the names of the other nodes, beginning with first, which is usually the presumed DC.
func (s *Server) peersToAsk(first string) []string {
	self := s.o.Dir.Identity().Node
	var names []string
	for _, m := range s.o.Dir.Members() {
		if m.Name != self && m.Name != first {
			names = append(names, m.Name)
		}
	}
	if first != "" && first != self {
		names = slices.Insert(names, 0, first)
	}
	return names
}

// admit answers a node's [Server.Enter]. It refuses an incompatible release, and a second machine with a member's name.
func (s *Server) admit(ctx context.Context, e Entrant) (enterReply, error) {
	if from := rpc.Sender(ctx); from != e.Name {
		return enterReply{}, refuse(api.CodeConfig, "node %s asked to join under another name, %s", from, e.Name)
	}
	dc, self := s.o.Host.DC()
	if !self {
		return enterReply{DC: dc}, nil
	}
	if err := cmp.Or(Compatible(e.Protocol), release.CheckPeer("it", e.Version)); err != nil {
		return enterReply{}, refuse(int(exit.Protocol), "node %s (release %s) cannot be admitted to the cluster: %v", e.Name, e.Version, err)
	}
	members, err := s.o.Host.Members(ctx)
	if err != nil {
		return enterReply{}, err
	}
	// A node that has lost its store returns with a new Raft ID, but from its old address. If the address differs too, and the
	// member is still online, this is a second machine with the same name.
	m, found := find(members, e.Name)
	isLiveMember := found && m.Online && m.RaftID != ""
	if isLiveMember && m.RaftID != e.RaftID && m.Addr != e.Addr {
		return enterReply{}, refuse(api.CodeExists, "a node named %s is already running at %s, so this machine (%s) cannot use the same name; delete this machine's cluster directory, then join the cluster under another name", e.Name, m.Addr, e.Addr)
	}
	if s.activeElsewhere(e.Name, e.Addr) {
		return enterReply{}, refuse(api.CodeTemporary, "node %s is still responding at an address other than %s; check whether this machine is a clone of that node", e.Name, e.Addr)
	}
	if _, beingRemoved := s.removing.Load(e.Name); beingRemoved {
		return enterReply{}, errChanging
	}
	if err := s.o.Host.Admit(ctx, e); err != nil {
		return enterReply{}, err
	}
	s.o.Log.Info("node admitted to the cluster", "node", e.Name, "addr", e.Addr)
	return enterReply{Admitted: true}, nil
}

// leave implements "crm cluster leave": it drains this node, has the DC remove it, deletes its keys and ends the daemon.
func (s *Server) leave(ctx context.Context, _ struct{}) (_ Report, err error) {
	self := s.o.Dir.Identity()
	members, err := s.o.Host.Members(ctx)
	if err != nil {
		return Report{}, refuse(api.CodeNoDC, "%v. If this node cannot finish joining, stop systoled and move the contents of %s elsewhere. Before you try to join again, run \"crm cluster remove %s\" on one of the cluster's nodes", err, s.o.Dir.Path(), self.Node)
	}
	if len(members) < 2 {
		return Report{}, refuse(api.CodeUnsafe, "node %s is the last node of cluster %s: to dissolve the cluster, stop systoled and delete %s", self.Node, self.Cluster, s.o.Dir.Path())
	}
	if err := s.o.SyncSecrets(ctx); err != nil {
		return Report{}, refuse(api.CodeTemporary, "node %s cannot leave, because it may have the only copy of a secret: %v", self.Node, err)
	}
	cancelDrain, err := s.o.Host.Drain(ctx)
	if err != nil {
		return Report{}, err
	}
	defer func() {
		if err != nil {
			cancelDrain()
		}
	}()
	if _, isDC := s.o.Host.DC(); isDC {
		if err := s.o.Host.HandOver(ctx); err != nil {
			return Report{}, err
		}
	}
	if err := s.askToDepart(ctx); err != nil {
		return Report{}, err
	}
	if err := s.auditRequest(ctx, "leave", "node %s left cluster %s", self.Node, self.Cluster); err != nil {
		return Report{}, err
	}
	if err := s.o.Dir.retire("node " + self.Node + " left cluster " + self.Cluster + " on " + s.o.Now().UTC().Format(time.DateOnly)); err != nil {
		return Report{}, err
	}
	s.left.Store(true)
	rpc.AfterAnswer(ctx, func() { s.o.Host.Stop("this node left the cluster") })
	return Report{Done: []string{
		"Node " + self.Node + " no longer runs any resources and has left cluster " + self.Cluster + "; its keys have been deleted.",
		"systoled will now exit; run systemctl disable systoled to keep it from starting again.",
	}}, nil
}

// Departed reports whether this node has left its cluster, or has learned that it was removed.
func (s *Server) Departed() bool { return s.left.Load() || s.removed.Load() || s.disowned.Load() }

// askToDepart retries for about 15 s, because there is no DC for a while after this node has handed that role over.
const (
	departAttempts = 75
	departInterval = 200 * time.Millisecond
)

// askToDepart asks the DC to remove this node, and retries until that is confirmed. Once the node is removed, the others
// close its connections, so the reply is often lost and Raft no longer reports a DC. Therefore the last known DC and all
// other nodes are asked, and a rejection as revoked counts as confirmation.
func (s *Server) askToDepart(ctx context.Context) error {
	dc := ""
	var errs error
	for range departAttempts {
		if name, self := s.o.Host.DC(); !self && name != "" {
			dc = name
		}
		errs = nil
		for _, node := range s.peersToAsk(dc) {
			_, err := askPeer(ctx, s, node, departRoute, struct{}{})
			if err == nil || errors.Is(err, transport.ErrRevoked) {
				return nil
			}
			if api.ExitCode(err) == api.CodeUnsafe { // refused, because the remaining nodes would not have a majority
				return err
			}
			errs = errors.Join(errs, err)
		}
		if !wake.Sleep(ctx, departInterval) {
			return context.Cause(ctx)
		}
	}
	return refuse(api.CodeNoDC, "this node has stopped its resources, but no DC confirmed its removal. Run \"crm cluster status\" on another node; if this node is still listed as a member, try again here, or run \"crm cluster remove\" on the other node. Cause: %v", errs)
}

// depart runs on the DC, and removes the requesting node.
func (s *Server) depart(ctx context.Context, _ struct{}) (Report, error) {
	return s.removeMember(ctx, rpc.Sender(ctx))
}

// remove implements "crm cluster remove" on the DC. It first waits for proof that the node runs no resources.
func (s *Server) remove(ctx context.Context, r RemoveRequest) (Report, error) {
	return onDC(ctx, s, removeRoute, r, func(ctx context.Context, r RemoveRequest) (Report, error) {
		members, err := s.o.Host.Members(ctx)
		if err != nil {
			return Report{}, err
		}
		if err := CheckName(r.Node); err != nil {
			return Report{}, refuse(api.CodeUsage, "%v", err)
		}
		m, ok := find(members, r.Node)
		switch {
		case !ok && !r.Force && !slices.Contains(s.nonMembers(members), r.Node):
			return Report{}, refuse(api.CodeNoSuch, "there is no node %s (\"crm cluster status\" lists the nodes); to revoke a certificate that was issued for this name, repeat the command with --force", r.Node)
		case r.Node == s.o.Dir.Identity().Node:
			return Report{}, refuse(api.CodeUnsafe, "node %s is the DC: run \"crm cluster leave\" on %[1]s, or stop %[1]s and then run \"crm cluster remove %[1]s\" on another node", r.Node)
		case m.Online && !r.Force:
			return Report{}, refuse(api.CodeUnsafe, "node %s is online: run \"crm cluster leave\" on it, or run \"crm cluster remove --force %[1]s\" here to move its resources away and stop its daemon", r.Node)
		}
		if m.Online { // it may have the only copy of a secret; if it does not answer, it is removed anyway
			_ = s.o.SyncSecrets(ctx)
		}
		release, err := s.o.Host.Silence(ctx, r.Node) // the node gets no resources until release is called
		if err != nil {
			return Report{}, err
		}
		defer release()
		report, err := s.removeMember(ctx, r.Node)
		if err != nil || !r.Distrust {
			return report, err
		}
		rotation, err := s.rotate(ctx, RotateRequest{CA: true})
		if stopped, ok := errors.AsType[*api.Error](err); ok {
			return report, refuse(stopped.Code, "node %s was removed, but its copies of the keys are still valid: %s", r.Node, stopped.Message)
		}
		report.Done = append(report.Done, rotation.Done...)
		return report, err
	})
}

// removeMember runs on the DC. It removes a node from Raft and the CIB, and revokes the node's certificates.
func (s *Server) removeMember(ctx context.Context, node string) (Report, error) {
	if _, self := s.o.Host.DC(); !self {
		return Report{}, refuse(api.CodeNoDC, "node %s is no longer the DC: try again", s.o.Dir.Identity().Node)
	}
	if !s.changing.TryLock() {
		return Report{}, errChanging
	}
	defer s.changing.Unlock()
	s.removing.Store(node, nil)
	defer s.removing.Delete(node)
	if err := s.o.Host.Remove(ctx, node); err != nil {
		return Report{}, err
	}
	if err := s.auditRequest(ctx, "remove", "node %s", node); err != nil {
		return Report{}, err
	}
	unreachable, err := s.pushTrust(ctx, s.o.Dir.Trust().revoking(node), node)
	if err != nil {
		return Report{}, err
	}
	s.o.Log.Info("node removed", "node", node)
	done := []string{"Node " + node + " was removed from the cluster, and its certificate was revoked."}
	for _, l := range unreachable {
		done = append(done, "Node "+l.node+" is not responding. If it is still a member, it will be informed of the removal when it comes back online.")
	}
	return Report{Done: done}, nil
}

var errChanging error = &api.Error{Code: api.CodeTemporary, Message: "another key rotation or membership change is in progress: try again when it has finished"}
