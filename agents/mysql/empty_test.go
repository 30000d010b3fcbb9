package mysql

import (
	"strconv"
	"testing"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/role"
	"systole/resources"
)

// withOldData gives a stopped server a table that is in no binary log.
func (m *machine) withOldData() {
	m.t.Helper()
	alone := *m
	alone.op.Meta = nil
	alone.do(resources.ActionStart, resources.OK)
	alone.shop()
	alone.do(resources.ActionStop, resources.OK)
}

// barred checks that an empty server says why it is not promoted, and has a score that no constraint outweighs.
func (c *clone) barred(m *machine, why string) {
	c.t.Helper()
	for action, code := range map[resources.Action]resources.Code{resources.ActionPromote: resources.ErrGeneric, resources.ActionMonitor: resources.Degraded} {
		m.says(action, code, "it is empty", why)
		c.noCandidate(m)
	}
}

func (c *clone) noCandidate(m *machine) {
	c.t.Helper()
	if got := c.transient[m.op.Node]["master-db"]; got != strconv.Itoa(attrs.ScoreNever) {
		c.t.Errorf("the score of %s is %s", m.op.Node, got)
	}
}

func TestEmptyTwin(t *testing.T) { both(t, testEmptyTwin) }

func testEmptyTwin(t *testing.T) {
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	b.withOldData()
	c.running("a")
	c.offline = []string{"b"}
	a.do(resources.ActionStart, resources.OK)
	c.barred(a, "may be data on b")

	c.offline = nil
	b.probe(resources.NotRunning)
	c.barred(a, "there is data on b")

	c.running("a", "b")
	b.do(resources.ActionStart, resources.OK)
	a.params["accept_data_loss"] = "true"
	c.barred(a, "the server on b has data")
	delete(a.params, "accept_data_loss")
	b.do(resources.ActionPromote, resources.OK)
	a.says(resources.ActionMonitor, resources.ErrPerm, "this instance is empty", "crm database rebuild")
	c.noCandidate(a)

	b.exec("DROP TABLE " + role.OriginTable) // as after a first promotion by a release that did not record it
	c.settle("a follows", c.protected("a"), "b", "a")
	a.says(resources.ActionMonitor, resources.Degraded, "it is empty")
	b.kill()
	c.running("a")
	c.barred(a, "there is data on b")
}

func TestDataDoesNotFollowAnEmptyPrimary(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	b.withOldData()
	c.running("a")
	c.offline = []string{"b"}
	a.params["accept_data_loss"] = "true"
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	b.says(resources.ActionStart, resources.ErrPerm, "tables of its own")
}

func TestEqualCopiesStart(t *testing.T) {
	c := newClone(t, "a", "b")
	c.running("a", "b")
	for _, m := range c.machines {
		m.withOldData()
		m.do(resources.ActionStart, resources.OK)
	}
	c.machines["a"].do(resources.ActionPromote, resources.OK)
	c.settle("b holds everything", c.protected("b"), "a", "b")
	c.machines["b"].do(resources.ActionMonitor, resources.OK)
}

// Once all instances run, other nodes do not matter: one is off, and one has a database of its own.
func TestFreshCloneIgnoresOtherNodes(t *testing.T) {
	c := newClone(t, "a")
	a := c.machines["a"]
	a.op.Meta["clone_max"] = "1"
	c.running("a")
	c.offline = []string{"witness"}
	c.put(c.kept, "web", "db-has-tables", "true")
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
}
