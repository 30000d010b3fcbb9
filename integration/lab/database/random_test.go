package database

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	sites "systole/integration/lab/scenario"
)

// lampDatabase is the resource of conf/examples/ha-lamp, except that it creates its data directory and retries sooner.
const lampDatabase = `primitive db ocf:systole:mysql \
	params binary=/usr/sbin/mariadbd config=/srv/my.cnf datadir=/srv/mysql enable_creation=true replication_passwd=secret \
		pid=/run/mysqld/site.pid socket=/run/mysqld/site.sock \
	op start timeout=120s op stop timeout=120s op promote timeout=120s op demote timeout=120s op notify timeout=90s \
	op monitor interval=5s timeout=60s role=Promoted op monitor interval=6s timeout=60s role=Unpromoted
clone dbs db meta promotable=true clone-max=2 notify=true migration-threshold=1 failure-timeout=3s
`

// randomFaults are drawn with equal chances. A machine that the cluster has fenced is switched on again.
var randomFaults = []struct {
	name   string
	target time.Duration
	harm   func(s story, primary, replica *lab.Node)
}{
	{"power cut of the primary", takeover, func(_ story, primary, _ *lab.Node) { primary.PowerCut() }},
	{"power cut of the replica", takeover, func(_ story, _, replica *lab.Node) { replica.PowerCut() }},
	{"power cut of both", restart, func(s story, _, _ *lab.Node) { s.coldStart() }},
	{"power cut of the primary while commits wait", takeover, func(s story, primary, replica *lab.Node) {
		s.Lab.LAN.DropTCP(primary, replica, 3306)
		time.Sleep(3 * pause)
		primary.PowerCut()
	}},
	{"primary killed", takeover, func(s story, primary, _ *lab.Node) { s.killServer(primary) }},
	{"replica killed", takeover, func(s story, _, replica *lab.Node) { s.killServer(replica) }},
	{"switchover", takeover, func(s story, _, replica *lab.Node) {
		s.run(s.Nodes[2], "crm", "-w", "resource", "move", "dbs", replica.Name)
		s.run(s.Nodes[2], "crm", "resource", "clear", "dbs")
	}},
}

// TestRandomFaults compares all rows of both servers after each fault, with the settings of conf/examples/ha-lamp.
func TestRandomFaults(t *testing.T) {
	s := newStory(t, &clients{database: "wordpress", put: comment, pause: 2 * pause})
	count, seed := s.number("SYSTOLE_COUNT", "2"), s.number("SYSTOLE_SEED", "1")
	t.Logf("SYSTOLE_COUNT=%d SYSTOLE_SEED=%d make lab RUN=database TESTFLAGS=-run=RandomFaults", count, seed)
	s.startBlog()
	s.attend()
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range count {
		fault := randomFaults[random.IntN(len(randomFaults))]
		if t.Failed() || !s.Lab.TimeFor(t, "the remaining faults", waitTimeout) {
			return
		}
		s.act(func(s story) {
			primary, replica := s.replicating()
			time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
			s.Logf("fault %d at %s: %s (%s is the primary)", i+1, time.Now().Format(time.TimeOnly), fault.name, primary.Name)
			fault.harm(s, primary, replica)
			s.writesAgain(fault.name, fault.target)
			s.agrees()
		})
	}
}

func (s story) number(variable, unset string) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), unset), 10, 64)
	if err != nil {
		s.Fatalf("%s must be a number: %v", variable, err)
	}
	return n
}

func (s story) startBlog() {
	settings, err := os.ReadFile("../../../conf/examples/ha-lamp/files/my-replication.cnf")
	s.must(err)
	s.Prepare = fmt.Sprintf("mkdir /srv/mysql; cat >/srv/my.cnf <<'END'\n%sloose-innodb_buffer_pool_size_max=64M\nEND", settings)
	s.must(s.Form(s.Context()))
	s.must(s.Configure(s.Context(), s.Nodes[2], lampDatabase+surroundings))
	primary, _ := s.protected()
	s.run(primary, "mariadb", "-S", "/run/mysqld/site.sock", "-e", blogSchema)
}

// attend switches fenced machines on again until the test ends.
func (s story) attend() {
	var attendant sync.WaitGroup
	attendant.Go(func() {
		s.Attend(s.Context(), func(_ *lab.Node, _ bool, err error) {
			if err != nil {
				s.Log(err)
			}
		})
	})
	s.Cleanup(attendant.Wait)
}

func (s story) coldStart() {
	for _, n := range s.Nodes {
		n.PowerCut()
	}
	s.must(s.Lab.Boot(s.Context()))
	s.must(s.Each(s.Nodes, func(n *lab.Node) error { return s.StartDaemon(s.Context(), n) }))
}

func (s story) killServer(n *lab.Node) {
	s.run(n, "sh", "-c", "kill -KILL $(cat /run/mysqld/site.pid)")
}

// replicating waits until the replica can take over. It asks the servers first, which costs far less than asking the cluster.
func (s story) replicating() (primary, replica *lab.Node) {
	s.Helper()
	s.await("the replica can take over", 2*waitTimeout, func() bool {
		primary, replica = s.Nodes[0], s.Nodes[1]
		if s.holds(primary, "@@read_only") {
			primary, replica = replica, primary
		}
		semiSync := s.holds(replica, "@@rpl_semi_sync_slave_enabled") && s.holds(primary, "@@rpl_semi_sync_master_enabled")
		return semiSync && s.member(replica)
	})
	return primary, replica
}

// holds tells whether a server answers, and has a variable switched on.
func (s story) holds(n *lab.Node, variable string) bool {
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
	defer cancel()
	db := s.clients.connect(n.Addr.String())
	defer db.Close()
	var value string
	err := db.QueryRowContext(ctx, "SELECT CONCAT("+variable+")").Scan(&value)
	return err == nil && value != "0" && !strings.EqualFold(value, "OFF")
}

// agrees waits until the replica is back. Both servers must then have the same rows, and all that were acknowledged.
func (s story) agrees() {
	primary, replica := s.replicating()
	s.stopWrites()
	s.hasAll(primary)
	ctx, cancel := s.Lab.Within(s.Context(), waitTimeout/3)
	defer cancel()
	s.must(sites.SameRows(ctx, primary, replica))
}
