package node

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/resources"
)

// This file proves that the advice works: a fault is caused, the command of its problem is typed on the node that the
// problem names, and the problem ends. A new kind of problem needs a row in one of the three tables.

// adviceCase is a fault whose problem prints a command.
type adviceCase struct {
	kind problem.Kind
	name string
	// nodes is the size of the cluster, and options are its properties.
	nodes   int
	options []string
	// cause makes the fault. It also does what the remedy asks for beside the command.
	cause func(a *administrator)
}

var fencingOn = []string{"stonith-enabled", "true"}

const (
	toyOnB      = "crm configure primitive web ocf:test:Toy op monitor interval=1s; crm resource move web b; crm resource clear web"
	databaseOnB = "crm configure primitive db ocf:test:Slow op monitor interval=1s; crm resource move db b; crm resource clear db"
)

var adviceCases = []adviceCase{
	{problem.PairWaits, "the peer is off", 2, takeover("fenced"), func(a *administrator) {
		a.prepare(databaseOnB)
		a.nodes["b"].powerOff()
	}},
	{problem.Unfenced, "fencing fails", 3, fencingOn, func(a *administrator) {
		a.prepare(databaseOnB)
		a.fail("fence b")
		a.nodes["b"].powerOff()
	}},
	{problem.NodeOffline, "the daemon does not return", 2, noFencing, func(a *administrator) {
		if err := a.nodes["b"].Leave(a.t.Context()); err != nil {
			a.t.Fatal(err)
		}
		a.nodes["b"].powerOff()
	}},
	{problem.Machine, "repeated fencing", 3, fencingOn, func(a *administrator) {
		for range 3 {
			before := command.RecordOf(a.dc().CIB(), "c").Fenced
			a.nodes["c"].powerOff()
			a.until("c is fenced", func() bool { return command.RecordOf(a.dc().CIB(), "c").Fenced != before })
			time.Sleep(2 * time.Second)
			a.nodes["c"].start(nil)
			a.until("c is back", func() bool { return a.settled() && command.RecordOf(a.dc().CIB(), "c").Online })
		}
	}},
	{problem.Blocked, "a stop has failed", 2, noFencing, func(a *administrator) {
		a.prepare(toyOnB)
		a.failDuring("crm node standby b", "stop web b")
	}},
	{problem.Down, "all starts have failed", 2, noFencing, func(a *administrator) {
		a.failDuring(toyOnB, "start web a", "start web b")
	}},
	{problem.Down, "a prerequisite is stopped", 2, noFencing, func(a *administrator) {
		a.prepare(toyOnB + "; crm configure primitive app ocf:test:Toy; crm configure group site web app; crm resource stop web")
	}},
	{problem.Down, "the only prepared machine is lost", 2, takeover("fenced"), func(a *administrator) {
		a.prepare("crm node attribute b set service-pg origin; crm configure primitive pg-data ocf:test:Slow; " +
			"crm configure group pg pg-data; " +
			"crm configure location pg-place pg resource-discovery=exclusive rule 0: defined service-pg")
		a.nodes["b"].powerOff()
		time.Sleep(5 * time.Second)
		a.prepare("stonith_admin --confirm b")
	}},
	{problem.NoPrimary, "the promotion has failed", 2, noFencing, func(a *administrator) {
		a.prepare("crm configure primitive db ocf:test:Toy meta migration-threshold=1; " +
			"crm configure clone dbs db meta promotable=true")
		a.failDuring("crm node attribute b set master-db 10", "promote db:0 b", "promote db:1 b")
	}},
	{problem.Failed, "one start has failed", 2, noFencing, func(a *administrator) {
		a.failDuring(toyOnB, "start web b")
	}},
	{problem.Degraded, "the replica is in standby", 2, noFencing, func(a *administrator) {
		monitor := map[resources.Action]resources.Code{resources.ActionStart: 8, resources.ActionStop: 191}
		a.prepare("crm node attribute a set master-db 10; crm configure primitive db ocf:test:Toy; " +
			"crm configure clone dbs db meta promotable=true")
		a.world.change(func() {
			a.world.failOn["monitor db:0 a"] = monitor[resources.ActionStart]
			a.world.during = func(op resources.Op) {
				if code, changes := monitor[op.Action]; changes && op.Node == "b" {
					a.world.change(func() { a.world.failOn["monitor db:0 a"] = code })
				}
			}
		})
		a.prepare("crm configure monitor db:Promoted 1s; crm node standby b")
	}},
	{problem.SeparateData, "two databases", 2, noFencing, func(a *administrator) {
		a.prepare("crm configure primitive ip ocf:heartbeat:IPaddr2 params ip=192.0.2.9; " +
			"crm configure primitive pg systemd:postgresql; crm configure group site ip pg")
	}},
	{problem.NoFailover, "a node in standby", 2, takeover("addresses"), prepared(toyOnB + "; crm node standby a")},
	{problem.NoFailover, "a node in maintenance", 3, fencingOn,
		prepared(toyOnB + "; crm node maintenance a; crm configure location never web -inf: c")},
	{problem.NoFailover, "an unmanaged resource", 3, fencingOn, prepared(toyOnB + "; crm resource unmanage web")},
	{problem.NoFailover, "a resource in maintenance", 3, fencingOn, prepared(toyOnB + "; crm resource maintenance web on")},
	{problem.NoFailover, "a node that is not fenced", 3, fencingOn,
		prepared(databaseOnB + "; crm node attribute b set needs-fencing false")},
	{problem.Unwatched, "no monitor", 2, noFencing, prepared("crm configure primitive web systemd:nginx")},
	{problem.Moved, "a move", 2, noFencing, prepared(toyOnB + "; crm resource move web a")},
	{problem.Moved, "a ban", 3, noFencing, prepared(toyOnB + "; crm resource ban web a")},
	{problem.Maintenance, "maintenance", 2, noFencing, prepared("crm configure property maintenance-mode=true")},
	{problem.Maintenance, "all stopped", 2, noFencing, prepared("crm configure property stop-all-resources=true")},
}

func prepared(commands string) func(*administrator) {
	return func(a *administrator) { a.prepare(commands) }
}

// otherTest is a test that needs real servers or systemd. Its file, below integration/, runs the command.
type otherTest struct{ file, name, command string }

var testedElsewhere = map[problem.Kind]otherTest{
	problem.Files:      {"namespaces/standby/standby_test.go", "TestSpoilAndRepair", "cluster copy --yes"},
	problem.Drill:      {"namespaces/standby/drill_test.go", "TestDrillOfOneService", "cluster drill --yes mail"},
	problem.LeftBehind: {"lab/systemd/office_test.go", "TestOffice", "crm template service --update"},
	problem.Jobs:       {"namespaces/oracle/jobs_test.go", "TestJobs", "crm template service --apply --yes name=web jobs=all"},
	problem.NotEnabled: {"lab/systemd/ready_test.go", "TestStandbyOfOwnApplication", "systemctl enable systoled"},
	problem.Votes:      {"lab/pair/farmupgrade_test.go", "TestFarmIsUpgraded", "crm template lamp-pair --update"},
}

const (
	noCommand = "it prints no command"
	needsLab  = "its command needs real machines, and no test runs it from the problem yet"
)

// notTested says why a kind has no such test. A command that only shows something is a reason only if none can repair the fault.
var notTested = map[problem.Kind]string{
	problem.NoQuorum:     "no command switches a machine on or repairs a network",
	problem.Link:         "no command repairs a cable",
	problem.Unclaimed:    noCommand,
	problem.Primaries:    noCommand,
	problem.Advisory:     "only the owner knows what may be deleted from a full disk",
	problem.Unanswered:   "the fault is in a server or a firewall, which the simulation lacks",
	problem.Unreachable:  "the fault is in a server or a firewall, which the simulation lacks",
	problem.StandbyPorts: "the fault is in a server or a firewall; the drill only settles a false alarm",
	problem.Duplicate:    "the address is on a machine that the cluster does not control",
	problem.Certificate:  "only the owner knows how the certificate is renewed",
	problem.Undelivered:  "the fault is in the mail server or the recipient; the command only tries again",
	problem.Busy:         "the fault is the load on the server",
	problem.Versions:     "only the owner knows which release is the right one",
	problem.NotReady:     "the fault is whatever the agent reports; the command only checks again",
	problem.Unchecked:    "no command frees a mount that hangs",
	problem.Held:         "only the owner knows whether the other user of the file system may be ended",
	problem.Stray:        needsLab,
	problem.Backup:       needsLab,
	problem.Outdated:     needsLab,
}

func TestEveryKindHasTestedAdviceOrAReason(t *testing.T) {
	for _, traits := range problem.Kinds() {
		kind := traits.Kind
		here := slices.ContainsFunc(adviceCases, func(c adviceCase) bool { return c.kind == kind })
		_, elsewhere := testedElsewhere[kind]
		if tested := here || elsewhere; tested == (notTested[kind] != "") {
			t.Errorf("the kind %s needs either a test that runs its command, or a reason", kind)
		}
	}
	for kind, test := range testedElsewhere {
		source, err := os.ReadFile("../../integration/" + test.file)
		if err != nil || !strings.Contains(string(source), "func "+test.name+"(") || !strings.Contains(string(source), test.command) {
			t.Errorf("%s: %s has no %s that runs %q (%v)", kind, test.file, test.name, test.command, err)
		}
	}
}

func TestAdviceWorks(t *testing.T) {
	for _, c := range adviceCases {
		t.Run(string(c.kind)+"/"+c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &administrator{grow(t, c.nodes, 0, c.options...)}
				if c.nodes == 2 {
					a.together()
				} else {
					a.allIn()
				}
				c.cause(a)
				time.Sleep(lastsFor)
				p := a.find(c.kind)
				a.run(cmp.Or(p.ActOn, p.SeenBy, "a"), p.Command)
				a.awaitEnd(p)
			})
		})
	}
}

// lastsFor is how long a problem must outlast its cause, so that its end is the command's doing.
const lastsFor = 35 * time.Second

// administrator types commands on the nodes of a cluster.
type administrator struct{ *testCluster }

// run types one command. The harness stands in for systemd.
func (a *administrator) run(node, line string) {
	a.t.Helper()
	if line == "systemctl start systoled" {
		a.nodes[node].start(nil)
		return
	}
	if status, output := a.nodes[node].execute(line); status != 0 {
		a.t.Fatalf("%s# %s: status %d\n%s", node, line, status, output)
	}
}

// prepare types commands on node a, and lets the cluster act after each.
func (a *administrator) prepare(lines string) {
	a.t.Helper()
	for line := range strings.SplitSeq(lines, "; ") {
		a.run("a", forced(line))
		time.Sleep(time.Second)
	}
}

func (a *administrator) fail(calls ...string) {
	a.world.change(func() {
		for _, call := range calls {
			a.world.failOn[call] = resources.ErrGeneric
		}
	})
}

// failDuring has calls of agents fail while some commands act, whether or not those notice. Then it fixes the cause.
func (a *administrator) failDuring(lines string, calls ...string) {
	a.fail(calls...)
	for line := range strings.SplitSeq(lines, "; ") {
		a.nodes["a"].execute(forced(line))
		time.Sleep(3 * time.Second)
	}
	a.world.change(func() { clear(a.world.failOn) })
}

// problems are those that node a shows. This harness has no standby checks, so it adds the one that needs only the CIB.
func (a *administrator) problems() []problem.Problem {
	all, err := a.nodes["a"].Backend().Problems(a.t.Context())
	if err != nil {
		a.t.Fatal(err)
	}
	if readiness.Read(a.nodes["a"].CIB().Root(), time.Now()).Unmonitored("web") {
		p, _ := readiness.Finding{Key: readiness.Key{Check: readiness.Watched, Resource: "web"}, Node: "a", Verdict: readiness.Lacking}.Problem()
		all = append(all, p)
	}
	return all
}

func (a *administrator) find(kind problem.Kind) problem.Problem {
	a.t.Helper()
	all := a.problems()
	i := slices.IndexFunc(all, func(p problem.Problem) bool { return p.Kind == kind && p.Command != "" })
	if i < 0 {
		a.t.Fatalf("no problem of the kind %s has a command: %v\n%s", kind, all, a.world.calls)
	}
	a.t.Log(all[i])
	return all[i]
}

// awaitEnd fails unless a problem is gone after a while, and no outage has taken its place.
func (a *administrator) awaitEnd(p problem.Problem) {
	a.t.Helper()
	time.Sleep(15 * time.Second)
	for _, q := range a.problems() {
		if q.ID() == p.ID() || q.Severity == problem.Critical {
			a.t.Errorf("after %q: %v", p.Command, q)
		}
	}
}

// forced skips the questions of a command that prepares a fault, and accepts the agents of this harness.
func forced(line string) string { return strings.Replace(line, "crm ", "crm -F ", 1) }
