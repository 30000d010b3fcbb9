package pairloop

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/node/leaseholder"
	"systole/integration/sim/fabric"
	"systole/resources"
	"systole/resources/executor"
)

// These tests call single jobs of machine a, without its loop or its peer b. Those in crm/node run whole pairs.

// fixture has a real store and a real executor, in virtual time.
type fixture struct {
	*Loop
	t     *testing.T
	disk  *store.Memory
	agent *fakeAgent
}

// fakeAgent succeeds, except for the probes and the stops of the resource "broken".
type fakeAgent struct {
	mu      sync.Mutex
	stopped []string
}

func (*fakeAgent) MetaData(context.Context) ([]byte, error) { return nil, nil }

func (a *fakeAgent) Execute(_ context.Context, op resources.Op) resources.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	if op.Resource == "broken" {
		return resources.Result{Code: resources.ErrGeneric}
	}
	if op.Action == resources.ActionStop {
		a.stopped = append(a.stopped, op.Resource)
	}
	return resources.Result{}
}

func (a *fakeAgent) stops() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.stopped, " ")
}

// fakeWire panics if the network is used.
type fakeWire struct{ Wire }

func (fakeWire) SetProxies(map[string][]string) {}

func (fakeWire) SetSilences(map[string]pair.Silence) {}

func (fakeWire) AwaitLinkLoss(ctx context.Context, _ []string) { <-ctx.Done() }

// incarnation returns that of the daemon after some restarts in a boot.
func incarnation(boot, restarts uint64) uint64 { return boot<<controller.RestartBits + restarts }

const testCIB = `<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration>
<crm_config/><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
<resources><group id="site">
  <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"/>
  <primitive id="db" class="ocf" provider="heartbeat" type="mysql"/>
</group></resources><constraints/></configuration><status/></cib>`

// withFixture runs a test as a subtest. The machine is in its boot number 5.
func withFixture(t *testing.T, name string, test func(*testing.T, *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, newFixture(t)) })
	})
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, disk: store.NewMemory(), agent: &fakeAgent{}}
	timing, err := lease.Derive(500 * time.Millisecond)
	f.must(err)
	first, err := cib.ParseCIB([]byte(testCIB))
	f.must(err)
	born, log := time.Now(), slog.New(slog.DiscardHandler)
	clock := func() time.Duration { return time.Hour + time.Since(born) }
	network := fabric.New(1).Attach("a:1", "a")
	s, err := store.Open(store.Config{
		Memory: f.disk, Node: "a", Bootstrap: first, Fabric: network, Timing: timing, Clock: clock,
	})
	f.must(err)
	e := executor.New(executor.Config{Node: "a", Fresh: true,
		Lookup: func(resources.AgentID) (resources.Agent, error) { return f.agent, nil },
		Sink:   func(context.Context, []executor.Report) error { return nil },
	})
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) }) // it ends with the test
	running.Go(func() { _ = e.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		network.Close()
	})
	_, err = s.WaitIndex(t.Context(), s.LastIndex())
	f.must(err)
	synctest.Wait()

	own := incarnation(5, 0)
	holder := leaseholder.Config{Node: "a", Timing: timing, Clock: clock, Log: log}
	f.Loop = New(Config{
		Name: "a", Incarnation: own, Timing: timing, Clock: clock, Log: log, Store: s, Fabric: network, Executor: e,
		Permit: leaseholder.New(holder, own, lease.PolicyIgnore, leaseholder.Saved{}), Wire: fakeWire{},
	})
	t.Cleanup(f.cancelJobs)
	f.peer, f.decision.State, f.decision.Facts.VoteRole = "b", pair.Together, pair.Voter
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// execute runs actions on a resource. "vip" is an address, and a name that ends in ":0" an anonymous clone's instance.
func (f *fixture) execute(id string, actions ...resources.Action) {
	f.t.Helper()
	op := resources.Op{Resource: id, Node: "a", Timeout: time.Minute, Meta: map[string]string{"migrate_target": "b"},
		Agent: resources.AgentID{Class: resources.ClassOCF, Provider: "heartbeat", Type: "mysql"}}
	if id == "vip" {
		op.Agent.Type = "IPaddr2"
	}
	if strings.HasSuffix(id, ":0") {
		op.Meta["clone"] = "0"
	}
	for _, op.Action = range actions {
		f.must(f.cfg.Executor.Execute(f.t.Context(), executor.Order{Op: op, Key: id + string(op.Action)}))
		synctest.Wait()
	}
}

// marksAt returns what a later run of the daemon reads from the disk.
func (f *fixture) marksAt(incarnation uint64) Marks {
	f.t.Helper()
	m, err := ReadMarks(f.cfg.Store, incarnation)
	f.must(err)
	return m
}
