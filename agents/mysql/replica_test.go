package mysql

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/integration/waittest"
	"systole/resources"
)

// await asks the server until the answer is there.
func (m *machine) await(what string, there func(context.Context, *session.Session) (bool, error)) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	c := m.session()
	var err error
	done := waittest.Until(ctx, timing.PollInterval, func() (ok bool) {
		ok, err = there(ctx, c)
		return ok || err != nil
	})
	if !done {
		err = ctx.Err()
	}
	if err != nil {
		m.t.Fatalf("%s: %s: %v", m.op.Node, what, err)
	}
}

// awaitWord is await for one word.
func (m *machine) awaitWord(query, want string) {
	m.t.Helper()
	m.await(query, func(ctx context.Context, c *session.Session) (bool, error) {
		got, err := c.Value(ctx, query)
		return got == want, err
	})
}

// A replica that is too far behind is not read from, and fails where that is wanted.
func TestReplicaThatLags(t *testing.T) {
	c, a, b := newPair(t)
	a.shop()
	b.awaitWord("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'shop'", "1")

	// A transaction of long ago arrives, and cannot be applied.
	reader := b.session()
	if err := reader.Exec(t.Context(), "LOCK TABLE shop.t READ"); err != nil {
		t.Fatal(err)
	}
	const age = 2000
	if err := a.session().Exec(t.Context(), "SET SESSION binlog_format=ROW", // a statement would say that it took so long
		"SET SESSION timestamp=UNIX_TIMESTAMP()-"+strconv.Itoa(age), "INSERT INTO shop.t VALUES (1)"); err != nil {
		t.Fatal(err)
	}
	b.awaitWord("SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'system user' AND state LIKE 'Waiting for table%lock'", "1")

	for _, s := range []struct {
		limit, evict string
		want         resources.Code
		readable     string
	}{
		{"1000000", "true", resources.Degraded, "1"},
		{"600", "false", resources.Degraded, "0"},
		{"600", "true", resources.ErrGeneric, "0"},
	} {
		b.params["max_slave_lag"], b.params["evict_outdated_slaves"] = s.limit, s.evict
		res := b.do(resources.ActionMonitor, s.want)
		if s.want != resources.Degraded && !strings.Contains(res.Reason, "more than max_slave_lag") {
			t.Errorf("reason %q", res.Reason)
		}
		got := c.transient["b"]
		if lag, err := strconv.Atoi(got["db-lag"]); err != nil || lag < age/2 || got["readable"] != s.readable {
			t.Errorf("limit %s, evict %s: attributes %v, want readable %s and a lag of %d or more", s.limit, s.evict, got, s.readable, age)
		}
	}

	if err := reader.Exec(t.Context(), "UNLOCK TABLES"); err != nil {
		t.Fatal(err)
	}
	b.await("caught up", func(ctx context.Context, s *session.Session) (bool, error) {
		now, err := s.Replication(ctx)
		return now.Lag == "0", err
	})
	b.do(resources.ActionMonitor, resources.OK)
	if got := c.transient["b"]; got["db-lag"] != "0" || got["readable"] != "1" {
		t.Errorf("caught up, and the attributes are %v", got)
	}
}

// A replica that asks for what its primary does not have is kept out, and says so.
func TestReplicaThatLostItsPlaceIsKeptOut(t *testing.T) {
	both(t, testReplicaThatLostItsPlaceIsKeptOut)
}

func testReplicaThatLostItsPlaceIsKeptOut(t *testing.T) {
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a")
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.exec("FLUSH BINARY LOGS")
	a.await("older logs thrown away", func(ctx context.Context, s *session.Session) (bool, error) { // the server lets go of them when it has time
		if err := s.Exec(ctx, "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY"); err != nil {
			return false, err
		}
		logs, err := s.Rows(ctx, "SHOW BINARY LOGS")
		return len(logs) == 1, err
	})

	c.running("a", "b")
	b.do(resources.ActionStart, resources.OK)
	for range 2 { // a monitor does not make another forget
		b.await("refused", func(ctx context.Context, s *session.Session) (bool, error) {
			now, err := s.Replication(ctx)
			return now.PositionRefused, err
		})
		res := b.do(resources.ActionMonitor, resources.ErrPerm)
		if !strings.Contains(res.Reason, "cannot rejoin") || !strings.Contains(res.Reason, "rebuild") {
			t.Errorf("reason %q", res.Reason)
		}
		c.noCandidate(b)
	}
}

func TestChangeMaster(t *testing.T) {
	const plain = `CHANGE MASTER TO MASTER_HOST='a', MASTER_PORT=3306, MASTER_USER='repl', MASTER_PASSWORD='it\'s', MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=2, MASTER_HEARTBEAT_PERIOD=1`
	const optional = plain + ", MASTER_SSL_VERIFY_SERVER_CERT=0, MASTER_SSL=1"
	const required = plain + ", /*M!110400 MASTER_SSL_VERIFY_SERVER_CERT=1, */ MASTER_SSL=1"
	params := map[string]string{"replication_passwd": "it's"}
	check := func(want string) {
		t.Helper()
		if got := (&machine{params: params}).peers().ChangeMaster("a", "3306", true); got != want {
			t.Errorf("%v:\n%s, want\n%s", params, got, want)
		}
	}
	check(optional)
	params["replication_require_ssl"] = "true"
	check(required)
	params["replication_master_ssl_ca"], params["replication_master_ssl_cert"], params["replication_master_ssl_key"] = "/tls/ca.pem", "/tls/db.pem", "/tls/db.key"
	check(required + ", MASTER_SSL_CA='/tls/ca.pem', MASTER_SSL_CERT='/tls/db.pem', MASTER_SSL_KEY='/tls/db.key'")
	params["replication_require_ssl"] = "false"
	check(optional)
}
