package mysql

import (
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/resources"
)

// No monitor runs between the loss of the backlog and the promotion.
func TestDiscardedBacklogPreventsAPromotion(t *testing.T) {
	change := dialect.Phrase{"CHANGE MASTER TO MASTER_CONNECT_RETRY=5", "CHANGE REPLICATION SOURCE TO SOURCE_CONNECT_RETRY=5"}
	for name, statements := range map[string][]dialect.Phrase{"reset": {dialect.ResetReplica}, "change": {change, dialect.StartReplica}, "start": {dialect.StartReplica}} {
		t.Run(name, func(t *testing.T) {
			both(t, func(t *testing.T) {
				c, b := lagging(t, func(b *machine) { b.stopReplica("SQL_THREAD") })
				b.stopReplica("")
				for _, statement := range statements {
					b.exec(statement[b.dialect])
				}
				c.running("b")
				if name == "change" { // a stop finds no backlog, which must not pass for a proof
					b.do(resources.ActionStop, resources.OK)
					b.do(resources.ActionStart, resources.OK)
				}
				b.says(resources.ActionPromote, resources.ErrGeneric, "its replication was stopped")
				b.says(resources.ActionMonitor, resources.Degraded, "accept_data_loss")
				b.but("accept_data_loss", "true").do(resources.ActionPromote, resources.OK)
			})
		})
	}
}

func TestDiscardedBacklogOfAnotherReplica(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b", "d")
	a, b, d := c.machines["a"], c.machines["b"], c.machines["d"]
	c.running("a", "b", "d")
	for _, m := range c.machines {
		m.do(resources.ActionStart, resources.OK)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.settle("both hold everything", func() bool { return c.protected("b")() && c.protected("d")() }, "a", "b", "d")
	c.withDaemons()
	b.stopReplica("IO_THREAD")
	d.stopReplica("SQL_THREAD")
	a.shop()
	d.asRoot("STOP SLAVE", "RESET SLAVE ALL")
	a.kill()
	c.running("b", "d")
	b.says(resources.ActionPromote, resources.ErrGeneric, "the replica on d")
}

func TestDiscardedBacklogIsFetchedAgain(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		b.stopReplica("SQL_THREAD")
		a.exec("INSERT INTO shop.t VALUES (3)")
		b.asRoot(dialect.StopReplica[b.dialect], dialect.ResetReplica[b.dialect], dialect.StartReplica[b.dialect])
		c.level(a, b)
		a.kill()
		c.running("b")
		b.takesOver()
	})
}
