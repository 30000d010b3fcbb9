package role

import (
	"context"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file moves replication that runs in plain text, as releases up to 1.4.0 have set it up, to TLS.

// turnToTLS reconnects a replica with TLS, if it is connected without, and its primary offers TLS.
// status is the replica's present state of replication.
func (o *Operation) turnToTLS(ctx context.Context, c *session.Session, status session.Replication) error {
	if status.TLS || !status.Connected {
		return nil
	}
	ask, cancel := context.WithTimeout(ctx, timing.ShortWait) // a primary that has just died must not hold up the monitor
	defer cancel()
	if offered, _ := o.peers.OffersTLS(ask, status.Source); !offered || inLongTransaction(ctx, c, status) {
		return nil // the next monitor asks again
	}
	// The change discards what was received but not applied. So first record that this replica may lack writes.
	// It fetches them again, and goes on acknowledging commits.
	if err := o.downgradeToAcking(ctx); err != nil {
		return err
	}
	o.files.forgetFollowing() // if a step fails, the next monitor must not take the stopped threads for an administrator's work
	if err := c.StopApplying(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, dialect.StopReplica[c.Dialect], dialect.TurnOnTLS[c.Dialect], dialect.StartReplica[c.Dialect]); err != nil {
		return err
	}
	o.log.Info("replication now uses TLS")
	return nil
}

// checkEncryption warns if this primary offers no TLS. A server reads its certificate only when it starts, and the agent
// interrupts no clients for that.
func (o *Operation) checkEncryption(ctx context.Context) error {
	if o.primary.Single { // there is no replica, and so nothing to encrypt
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	c := o.server.Connect()
	defer c.Close()
	if offered, err := c.OffersTLS(ctx); offered || err != nil {
		return nil
	}
	return ocferr.Advisef(`replication is not encrypted, because this server was started without TLS: once all nodes are upgraded, ` +
		`restart a replica with "crm node standby" and "crm node online", and move the primary there. If a setting such as skip-ssl turns TLS off, remove it first`)
}
