package role

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// This file points a replica at its primary.

// follow makes this instance a replica of the current primary, if there is one. It repairs replication that has broken.
func (o *Operation) follow(ctx context.Context) error {
	if err := o.seeder.Accept(); err != nil { // keep a newly installed copy for good: undoing it later would lose acknowledged writes
		return err
	}
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err != nil {
		return err
	}
	c := o.server.Connect()
	defer c.Close()
	if err := o.strays.Settle(ctx, c); err != nil {
		return err
	}
	node, last, _ := lineage.Latest(notes)
	if !hasPrimary(o.op.Node, notes) || strings.HasPrefix(o.server.Flaw(), dbserver.FlawStray) { // local writes need a rebuild
		return nil
	}
	now, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	attached := now.Source == o.peers.Address(node, nodeAttrs) // it is already pointed at the current primary
	if attached && !needsSetup(now) {
		o.files.noteFollowing(last)
		return o.turnToTLS(ctx, c, now)
	}
	active, err := o.attrs.Active(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(active, node) {
		return fmt.Errorf("the last primary, %s, is not running", node)
	}
	primary, err := o.peers.Ask(ctx, node, nodeAttrs)
	if err != nil {
		return fmt.Errorf("%w: %s", err, o.peers.LinkAdvice(ctx, c))
	}
	if err := lineage.ActsAsPrimary(primary, last); err != nil {
		return err
	}
	if _, joined := notes[o.op.Node]; !joined {
		if err := o.checkTableNames(ctx, c, node, nodeAttrs); err != nil {
			return err
		}
	}
	if why := haltReason(now, c.Dialect, o.rebuildAdvice()); why != nil && attached && o.files.hasFollowed(last) { // it worked before
		return o.leaveHalted(ctx, c, now, notes, why)
	}
	if inLongTransaction(ctx, c, now) {
		return errors.New("it is still applying a long transaction of the former primary")
	}
	if own := notes[o.op.Node]; last.Is(own.Term, own.Nonce) { // replicateFrom discards the unapplied transactions
		if err := o.attrs.Resign(ctx, notes); err != nil {
			return err
		}
	}
	if err := o.replicateFrom(ctx, notes[o.op.Node], primary, nodeAttrs); err != nil {
		return err
	}
	o.files.noteFollowing(last)
	return nil
}

// hasPrimary reports whether the notes name a current primary other than self.
func hasPrimary(self string, notes map[string]lineage.Note) bool {
	node, last, _ := lineage.Latest(notes)
	return last.Role == lineage.RolePrimary && node != self
}

// needsSetup reports whether replication is broken. It is false if the source has refused this replica's position,
// because a new attempt would clear that error.
func needsSetup(now session.Replication) bool {
	return !now.PositionRefused && (!now.Fetching || !now.Applying || now.LoginDenied || now.TLSFailed)
}

// replicateFrom makes this instance, whose note is own, a replica of from. It fails if their histories have diverged.
func (o *Operation) replicateFrom(
	ctx context.Context, own lineage.Note, from lineage.Instance, nodeAttrs attrs.NodeAttrs,
) error {
	self, err := o.peers.Ask(ctx, o.op.Node, nil)
	if err != nil {
		return err
	}
	if err := lineage.Joins(self, from); err != nil {
		return err
	}
	c := o.server.Connect()
	defer c.Close()
	if self.Term == 0 { // the server is new to the clone
		p := o.peers.Connect(o.peers.Address(from.Node, nodeAttrs))
		err := o.checkOrigin(ctx, c, p, self, from.Node, nodeAttrs)
		p.Close()
		if err != nil {
			return err
		}
	}
	if own.Term < from.Term { // record the new term before fetching any of its transactions
		if err := o.attrs.WriteNote(ctx, lineage.Note{Role: lineage.RoleReplica, Term: from.Term, Nonce: from.Nonce,
			State: lineage.StateOut}); err != nil {
			return err
		}
	}
	host, port, err := net.SplitHostPort(o.peers.Address(from.Node, nodeAttrs))
	if err != nil {
		return ocferr.Errorf(resources.ErrConfigured, "invalid address for node %s: %w", from.Node, err)
	}
	offersTLS, err := o.peers.OffersTLS(ctx, o.peers.Address(from.Node, nodeAttrs))
	if err != nil {
		return err
	}
	o.files.forgetFollowing()
	// Reset the relay log: it is discarded anyway, and if a power cut has damaged it, CHANGE MASTER fails with error 1201. Also
	// turn semi-sync off, which may still be on in a former primary and would make replicated commits wait.
	if err := c.StopApplying(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, dialect.StopReplica[c.Dialect], dialect.ResetReplica[c.Dialect],
		"SET GLOBAL "+dialect.SemiSyncPrimary[c.Dialect]+"=OFF"); err != nil {
		return err
	}
	if c.Dialect == dialect.MariaDB { // MariaDB resumes from gtid_slave_pos, which lacks what it wrote as primary
		if err := c.AdmitAgent(ctx); err != nil {
			return err
		}
		if self, err = c.Instance(ctx, o.op.Node); err != nil { // the position may have advanced until replication stopped
			return err
		}
		if err := c.Exec(ctx, "SET GLOBAL gtid_slave_pos="+session.Quote(self.Applied.String())); err != nil {
			return err
		}
	}
	if err := c.Exec(ctx, o.peers.ChangeMaster(host, port, offersTLS), dialect.StartReplica[c.Dialect]); err != nil {
		return err
	}
	o.log.Info("following", "primary", from.Node, "from", self.Applied.String())
	return nil
}
