package mysql

import (
	"fmt"
	"strings"
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/scheduledevents"
	"systole/resources"
)

// schedulingPair is a primary a and its replica b, both configured to run events.
func schedulingPair(t *testing.T) (c *clone, a, b *machine) {
	c = newClone(t, "a", "b")
	a, b = c.machines["a"], c.machines["b"]
	for _, m := range c.machines {
		m.params["additional_parameters"] += " --event-scheduler=ON"
	}
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	return c, a, b
}

// Events run as their definers, whom read_only may not bind: they run on the primary alone, wherever that is.
func TestEventsFollowThePrimary(t *testing.T) { both(t, testEventsFollowThePrimary) }

func testEventsFollowThePrimary(t *testing.T) {
	c, a, b := schedulingPair(t)
	a.exec("CREATE DATABASE `shop``s`")
	a.exec("CREATE TABLE `shop``s`.t (n INT PRIMARY KEY AUTO_INCREMENT, server BIGINT)")
	a.exec("CREATE EVENT `shop``s`.`count` ON SCHEDULE EVERY 1 SECOND DO INSERT INTO `shop``s`.t (server) VALUES (@@server_id)")
	a.exec("CREATE EVENT `shop``s`.`never` ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM `shop``s`.t")
	const (
		status = "SELECT GROUP_CONCAT(status ORDER BY event_name) FROM information_schema.events"
		body   = "SELECT GROUP_CONCAT(CONCAT_WS('|', definer, time_zone, event_definition, interval_value, sql_mode) ORDER BY event_name) FROM information_schema.events"
	)
	runsOn := func(primary, replica *machine) {
		t.Helper()
		c.settle(replica.op.Node+" holds everything", c.protected(replica.op.Node), primary.op.Node, replica.op.Node)
		id := primary.word("SELECT @@server_id")
		primary.awaitWord("SELECT MAX(n) IS NOT NULL AND MAX(n) = (SELECT MAX(n) FROM `shop``s`.t WHERE server = "+id+") FROM `shop``s`.t", "1")
		if got := primary.word(status); got != "ENABLED,DISABLED" {
			t.Errorf("on the primary %s: %s", primary.op.Node, got)
		}
		if got := replica.word(status); strings.Contains(got, "ENABLED,") && !strings.HasPrefix(got, dialect.ParkedEvent[replica.dialect]+",") {
			t.Errorf("on the replica %s: %s", replica.op.Node, got)
		}
	}
	runsOn(a, b)
	made := a.word(body)

	a.do(resources.ActionDemote, resources.OK)
	position := dialect.Phrase{"SELECT @@gtid_binlog_pos", "SELECT @@gtid_executed"}[a.dialect]
	at := a.word(position)
	a.awaitWord("SELECT NOW() >= '"+a.word("SELECT NOW() + INTERVAL 3 SECOND")+"'", "1") // two more would have run
	if now := a.word(position); now != at {
		t.Errorf("after its demotion a went on from %s to %s", at, now)
	}
	b.do(resources.ActionPromote, resources.OK)
	runsOn(b, a)

	b.kill()
	c.running("a")
	a.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	b.do(resources.ActionStart, resources.OK)
	runsOn(a, b)
	if now := a.word(body); now != made {
		t.Errorf("the events were\n%s\nand are\n%s", made, now)
	}
}

// eventsAre compares the status of all events, in the order of their comments.
func (m *machine) eventsAre(want string) {
	m.t.Helper()
	got := m.word("SELECT GROUP_CONCAT(status ORDER BY event_comment) FROM information_schema.events")
	if got = strings.ReplaceAll(got, dialect.ParkedEvent[m.dialect], "PARKED"); got != want {
		m.t.Fatalf("the events on %s are %s, want %s", m.op.Node, got, want)
	}
}

func TestAlteredEvents(t *testing.T) { both(t, testAlteredEvents) }

func testAlteredEvents(t *testing.T) {
	c, a, b := schedulingPair(t)
	const odd, daily = "shop.`it's ``ä.\\ ?`", " ON SCHEDULE EVERY 1 DAY "
	const kept = "SELECT GROUP_CONCAT(definer, time_zone, starts, on_completion ORDER BY event_comment) FROM information_schema.events"
	a.exec("SET GLOBAL time_zone='+05:00'")
	a.shop()
	a.exec("CREATE ROLE clerk")
	a.exec("CREATE USER 'x@y'@'10.%'")
	a.exec("CREATE DEFINER=clerk EVENT " + odd + daily + "DISABLE COMMENT '1' DO DO 1")
	a.exec("CREATE DEFINER='x@y'@'10.%' EVENT shop.two" + daily + "ON COMPLETION PRESERVE COMMENT '2' DO DO 1")
	a.exec("CREATE EVENT shop.three" + daily + "COMMENT '3' DO DO 1")
	c.settle("b holds everything", c.protected("b"), "a", "b")

	a.exec("ALTER DEFINER=clerk EVENT " + odd + " ENABLE") // no monitor sees these
	a.exec("ALTER DEFINER='x@y'@'10.%' EVENT shop.two RENAME TO shop.second DISABLE")
	made := a.word(kept)
	a.do(resources.ActionDemote, resources.OK)
	b.do(resources.ActionPromote, resources.OK)
	b.eventsAre("ENABLED,DISABLED,ENABLED")
	if now := b.word(kept); now != made {
		t.Errorf("the events were\n%s\nand are\n%s", made, now)
	}
	c.settle("a holds everything", func() bool { return c.note("a").Role == lineage.RoleReplica && c.protected("a")() }, "b", "a")

	b.exec("ALTER EVENT shop.three DISABLE") // the record still says that it is enabled
	b.kill()
	c.running("a")
	a.do(resources.ActionPromote, resources.OK)
	a.eventsAre("ENABLED,DISABLED,PARKED")
	a.says(resources.ActionMonitor, resources.DegradedPromoted, "`shop`.`three` does not run")

	a.exec("DROP TABLE " + scheduledevents.Table) // as under a release that kept no record
	a.kill()
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.eventsAre("ENABLED,DISABLED,PARKED")
}

// A former primary has so many events that some would run before all are parked, and then it would have what the new primary lacks.
func TestNoEventRunsWhileAFormerPrimaryStarts(t *testing.T) {
	c, a, b := schedulingPair(t)
	a.exec("CREATE DATABASE shop")
	a.exec("CREATE TABLE shop.t (n INT PRIMARY KEY AUTO_INCREMENT)")
	a.exec("SET GLOBAL event_scheduler=OFF")
	a.exec(`BEGIN NOT ATOMIC FOR i IN 1..500 DO
		EXECUTE IMMEDIATE CONCAT('CREATE EVENT shop.e', i, ' ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.t () VALUES ()');
	END FOR; END`)
	c.settle("b holds everything", c.protected("b"), "a", "b")
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
	if on := a.word("SELECT @@global.event_scheduler"); on != "ON" {
		t.Errorf("a does not run events later: its scheduler is %s", on)
	}
}

// A replica that applies more slowly than the primary writes never has all of it applied. It may take over nevertheless, once it has received
// what was written before it began to confirm.
func TestAReplicaThatLagsIsProtected(t *testing.T) {
	c, a, b := schedulingPair(t)
	a.exec("CREATE DATABASE shop")
	a.exec("CREATE TABLE shop.t (n INT PRIMARY KEY AUTO_INCREMENT)")
	a.exec("CREATE EVENT shop.sell ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.t () VALUES ()")
	c.settle("b begins to confirm", func() bool { return strings.Contains(c.kept["b"]["db-lineage"], "state=acking") }, "a", "b")
	for _, statement := range []string{"STOP SLAVE", "CHANGE MASTER TO MASTER_DELAY=3600", "START SLAVE"} {
		b.exec(statement)
	}
	c.settle("b holds everything", c.protected("b"), "a", "b")
}

// The events are parked just as they are due, when the server's scheduler writes to their rows too.
func TestDueEventsStayParked(t *testing.T) {
	long(t)
	_, a, _ := schedulingPair(t)
	a.exec("CREATE DATABASE shop")
	s := a.session()
	awaitClock := func(fromMillis, toMillis int) { // within the server's second; awaitWord asks too seldom for that
		for range 1_000_000 {
			if in, _ := s.Value(t.Context(), fmt.Sprintf("SELECT MICROSECOND(NOW(6))/1000 BETWEEN %d AND %d", fromMillis, toMillis)); in == "1" {
				return
			}
		}
		t.Fatal("the server does not tell the time")
	}
	for round := range 12 {
		for i := range 20 {
			create := fmt.Sprintf("CREATE OR REPLACE EVENT shop.e%d ON SCHEDULE EVERY 1 SECOND DO DO 1", i)
			if err := s.ExecUnlogged(t.Context(), create); err != nil {
				t.Fatal(err)
			}
		}
		awaitClock(985, 1000)
		if err := scheduledevents.Park(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		awaitClock(300, 900)
		if left, err := scheduledevents.WithStatus(t.Context(), s, scheduledevents.Enabled); err != nil || len(left) > 0 {
			t.Errorf("round %d leaves these enabled: %v, %v", round, left, err)
		}
	}
}
