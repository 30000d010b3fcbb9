package mysql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file points a replica at its primary.

// follow makes this instance a replica of the present primary, if there is one.
func (r *replica) follow(ctx context.Context) error {
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	if err := r.settleStrays(ctx, c); err != nil {
		return err
	}
	node, last, known := Latest(notes)
	if !known || last.Role != RolePrimary || node == r.op.Node || strings.HasPrefix(r.marked(), flawStray) {
		return nil
	}
	now, err := c.replication(ctx)
	if err != nil {
		return err
	}
	attached := now.source == r.address(node, kept)
	if attached && (now.fetching && now.applying && !now.denied || now.refused) {
		r.noteFollowing(last)
		return nil // also where it is refused: asking again would make the server forget that
	}
	active, err := r.cluster.Active(ctx, r.op)
	if err != nil {
		return err
	}
	if !slices.Contains(active, node) {
		return fmt.Errorf("the last primary, %s, is not running", node)
	}
	primary, err := r.askNode(ctx, node, kept)
	if err != nil {
		return fmt.Errorf("%w: %s", err, r.linkAdvice(ctx, c))
	}
	if err := actsAsPrimary(primary, last); err != nil {
		return err
	}
	if why := now.halt(c.dialect, r.rebuilding()); why != nil && attached && r.hasFollowed(last) {
		return r.standStill(ctx, c, now, notes, why)
	}
	if c.inLongTransaction(ctx, now) {
		return errors.New("it is still applying a long transaction of the former primary")
	}
	if own := notes[r.op.Node]; last.Is(own.Term, own.Nonce) { // what is not applied is thrown away
		if err := r.resign(ctx, notes); err != nil {
			return err
		}
	}
	if err := r.fetch(ctx, notes[r.op.Node], primary, kept); err != nil {
		return err
	}
	r.noteFollowing(last)
	return nil
}

func actsAsPrimary(i Instance, last Note) error {
	if i.ReadOnly || !last.Is(i.Term, i.Nonce) {
		return fmt.Errorf("the server on %s is not currently acting as the primary", i.Node)
	}
	return nil
}

// fetch has this instance, whose note is own, fetch from another, whose history must hold its own.
func (r *replica) fetch(ctx context.Context, own Note, from Instance, kept map[string]map[string]string) error {
	self, err := r.askNode(ctx, r.op.Node, nil)
	if err != nil {
		return err
	}
	if err := Joins(self, from); err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	if self.Term == 0 {
		if err := r.checkOrigin(ctx, c, self, from.Node, kept); err != nil {
			return err
		}
	}
	if own.Term < from.Term { // from now on it has what others confirmed
		if err := r.keep(ctx, Note{Role: RoleReplica, Term: from.Term, Nonce: from.Nonce, State: StateOut}); err != nil {
			return err
		}
	}
	host, port, err := net.SplitHostPort(r.address(from.Node, kept))
	if err != nil {
		return ocferr.Errorf(resources.ErrConfigured, "invalid address for node %s: %w", from.Node, err)
	}
	r.forgetFollowing()
	// What was fetched before is thrown away in any case, and after a power cut its files may be
	// damaged: then no CHANGE MASTER succeeds before RESET SLAVE (error 1201).
	// A primary that was demoted while it was cut off still waits for replicas, also with what it fetches.
	if err := c.stopApplying(ctx); err != nil {
		return err
	}
	if err := c.exec(ctx, stopReplica[c.dialect], resetReplica[c.dialect], "SET GLOBAL "+waits[c.dialect]+"=OFF"); err != nil {
		return err
	}
	if c.dialect == mariaDB { // it keeps its place as a replica in a table of its own
		if err := c.admitAgent(ctx); err != nil {
			return err
		}
		if self, err = c.instance(ctx, r.op.Node); err != nil { // it has gone on until it was stopped
			return err
		}
		if err := c.exec(ctx, "SET GLOBAL gtid_slave_pos="+quote(self.Applied.String())); err != nil {
			return err
		}
	}
	if err := c.exec(ctx, r.changeMaster(host, port), startReplica[c.dialect]); err != nil {
		return err
	}
	r.log.Info("following", "primary", from.Node, "from", self.Applied.String())
	return nil
}

// changeMaster is the statement that says where to fetch from, and how.
func (r *replica) changeMaster(host, port string) string {
	change := fmt.Sprintf(changeSource[r.dialect], quote(host), port, quote(r.peer.user), quote(r.peerLogin().password))
	if !r.tls.require {
		return change + ", " + optionalTLS[r.dialect]
	}
	change += ", " + requiredTLS[r.dialect]
	for _, file := range []struct{ name, path string }{{"CA", r.tls.ca}, {"CERT", r.tls.cert}, {"KEY", r.tls.key}} {
		if file.path != "" {
			change += ", " + sourceTLS[r.dialect] + "_" + file.name + "=" + quote(file.path)
		}
	}
	return change
}
