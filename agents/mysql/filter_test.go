package mysql

import (
	"os"
	"path/filepath"
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/resources"
)

func TestFilterLeavesAMark(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		change := func(statement string) {
			b.stopReplica("")
			b.exec(statement)
			b.exec(dialect.StartReplica[b.dialect])
		}
		to := dialect.Phrase{"CHANGE MASTER TO ", "CHANGE REPLICATION SOURCE TO "}[b.dialect]
		change(to + dialect.SourceDelay[b.dialect] + "=60")
		b.says(resources.ActionMonitor, resources.Degraded, "replication delay of 60 seconds")
		change(to + dialect.SourceDelay[b.dialect] + "=0")

		mark := filepath.Join(b.params["datadir"], "systole-filtered")
		for _, f := range [...][]struct{ set, unset, says string }{
			dialect.MariaDB: {
				{to + "IGNORE_DOMAIN_IDS=(7)", to + "IGNORE_DOMAIN_IDS=()", "ignore-domain-ids=7"},
				{to + "DO_DOMAIN_IDS=(0)", to + "DO_DOMAIN_IDS=()", "do-domain-ids=0"},
				{to + "IGNORE_SERVER_IDS=(7)", to + "IGNORE_SERVER_IDS=()", "ignore-server-ids=7"},
				{"SET GLOBAL replicate_wild_ignore_table='a.%'", "SET GLOBAL replicate_wild_ignore_table=''", "ignore-table=a.%"},
			},
			dialect.MySQL: {{"CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB=(a)", "CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB=()", "ignore-db=a"}},
		}[b.dialect] {
			os.Remove(mark)
			c.settle("b is a member", func() bool { return c.protected("b")() && c.kept["b"]["db-filtered"] != "true" }, "a", "b")
			change(f.set)
			b.says(resources.ActionMonitor, resources.Degraded, f.says)
			change(f.unset)
			for range 2 {
				a.do(resources.ActionMonitor, resources.DegradedPromoted)
				b.says(resources.ActionMonitor, resources.Degraded, f.says, mark, "rebuild")
			}
			if len(c.note("a").With) > 0 || c.transient["b"]["readable"] != "0" {
				t.Errorf("note %v, attributes %v", c.note("a"), c.transient["b"])
			}
		}

		a.do(resources.ActionDemote, resources.OK) // which is a proof for whoever has come as far
		b.do(resources.ActionStop, resources.OK)
		b.do(resources.ActionStart, resources.OK)
		b.says(resources.ActionPromote, resources.ErrGeneric, "b had a replication filter")
		b.but("accept_data_loss", "true").do(resources.ActionPromote, resources.OK)
		if disk.Exists(mark) || c.kept["b"]["db-filtered"] != "false" {
			t.Error("the primary is marked")
		}
	})
}
