package operation

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// cluster is a log that the registries of the nodes a and b share. Others may run around a commit.
type cluster struct {
	mu      sync.Mutex
	doc     *cib.CIB
	changed chan struct{}
	daemons map[string]*Registry
	stops   map[string]context.CancelFunc
}

func newCluster(t *testing.T) *cluster {
	const state = `<node_state id="%d" uname="%s" in_ccm="true" crmd="online" join="member" expected="member"/>`
	doc, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>` +
		`<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources/><constraints/></configuration>` +
		`<status>` + fmt.Sprintf(state, 1, "a") + fmt.Sprintf(state, 2, "b") + `</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{doc: doc, changed: make(chan struct{}), daemons: map[string]*Registry{}, stops: map[string]context.CancelFunc{}}
	c.startDaemon(t, "a")
	c.startDaemon(t, "b")
	return c
}

func locked[T any](c *cluster, read func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return read()
}

func (c *cluster) cib() *cib.CIB { return locked(c, func() *cib.CIB { return c.doc }) }

// startDaemon starts or replaces the daemon of a node.
func (c *cluster) startDaemon(t *testing.T, node string) {
	r := &Registry{Node: node, CIB: c.cib, CatchUp: func(context.Context) {}, Propose: c.propose,
		Changed: func() <-chan struct{} { return locked(c, func() chan struct{} { return c.changed }) }}
	ctx, stop := context.WithCancel(t.Context())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stops[node] != nil {
		c.stops[node]()
	}
	c.daemons[node], c.stops[node] = r, stop
	go r.Run(ctx)
}

func (c *cluster) propose(_ context.Context, e command.Entry) (reply command.Reply, _ error) {
	runtime.Gosched()
	c.mu.Lock()
	c.doc, reply = command.Apply(c.doc, e)
	close(c.changed)
	c.changed = make(chan struct{})
	c.mu.Unlock()
	runtime.Gosched()
	return reply, nil
}

// request is that of a command on a node. While isSilent is true, its claims do not arrive.
func (c *cluster) request(node string, isSilent *atomic.Bool) Request {
	return Request{Title: "crm test", Waiting: func(Record) {}, Claim: func(ctx context.Context, claim Claim) (Grant, error) {
		if isSilent != nil && isSilent.Load() {
			return Grant{}, errors.New("suspended")
		}
		return locked(c, func() *Registry { return c.daemons[node] }).Claim(ctx, claim)
	}}
}

func (c *cluster) begin(t *testing.T, r Request) (context.Context, func()) {
	t.Helper()
	ctx, end, err := Begin(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return ctx, end
}

func TestOperationsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var running, done atomic.Int32
		var all sync.WaitGroup
		for _, node := range []string{"a", "b", "a", "b", "a", "b"} {
			all.Go(func() {
				_, end := c.begin(t, c.request(node, nil))
				defer end()
				if running.Add(1) > 1 {
					t.Error("two operations run at once")
				}
				time.Sleep(time.Minute)
				running.Add(-1)
				done.Add(1)
			})
		}
		all.Wait()
		if version := c.cib().Version(); done.Load() != 6 || Running(c.cib().Root()) != nil || version.Epoch != 1 {
			t.Errorf("%d have run; %v remain; the version is %v", done.Load(), Running(c.cib().Root()), version)
		}
	})
}

func TestRecordOutlastsAReloadButNotItsHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var isSilent atomic.Bool
		first, end := c.begin(t, c.request("a", &isSilent))
		defer end()
		Announce(first, "format the disk")
		c.startDaemon(t, "a")
		time.Sleep(time.Hour)
		if got := Describe(c.cib().Root()); got != "crm test on a, since 00:00:00 UTC (format the disk)" {
			t.Errorf("an hour after a reload: %q", got)
		}

		isSilent.Store(true)
		c.startDaemon(t, "a")
		began := time.Now()
		_, endSecond := c.begin(t, c.request("b", nil))
		defer endSecond()
		if waited := time.Since(began); waited < maxMissed*renewInterval || waited > 30*time.Second {
			t.Errorf("the next operation has waited for %v", waited)
		}
		isSilent.Store(false)
		if time.Sleep(2 * renewInterval); context.Cause(first) != ErrLost {
			t.Error("the suspended operation goes on beside the next one")
		}
	})
}

func TestJoinedWorkKeepsTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		ctx, end := c.begin(t, c.request("a", nil))
		joining := c.request("b", nil)
		joining.Joins = ID(ctx)
		job, endJob := c.begin(t, joining)
		Announce(job, "format the disk")
		end()
		time.Sleep(time.Minute)
		if all := Running(c.cib().Root()); len(all) != 1 || all[0].Step != "format the disk" {
			t.Errorf("while the job runs: %v", all)
		}
		if endJob(); Running(c.cib().Root()) != nil {
			t.Errorf("after the job: %v", Running(c.cib().Root()))
		}
	})
}

func TestPromptHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		ctx, end := c.begin(t, c.request("a", nil))
		defer end()
		err := WhileAsking(ctx, func() error {
			time.Sleep(time.Hour)
			_, endOther := c.begin(t, c.request("b", nil))
			time.AfterFunc(time.Minute, endOther)
			return nil
		})
		if all := Running(c.cib().Root()); err != nil || len(all) != 1 || all[0].Node != "a" {
			t.Errorf("after the answer: %v, %v", all, err)
		}
	})
}

func TestStepsAreUndoneLastFirst(t *testing.T) {
	failure := errors.New("failed")
	for _, row := range []struct {
		second error
		want   []string
	}{
		{nil, []string{"1", "2", "3"}},
		{failure, []string{"1", "2", "undo 2", "undo 1"}},
		{Final(failure), []string{"1", "2"}},
	} {
		var got []string
		ctx, interrupt := context.WithCancel(t.Context())
		step := func(name string, result error) Step {
			return Step{Name: name,
				Do:   func(context.Context) error { got = append(got, name); interrupt(); return result },
				Undo: func(ctx context.Context) error { got = append(got, "undo "+name); return ctx.Err() },
			}
		}
		undoing, err := Run(ctx, step("1", nil), step("2", row.second), step("3", nil))
		if !slices.Equal(got, row.want) || errors.Is(err, failure) != (row.second != nil) || undoing.Errors != nil {
			t.Errorf("with %v: %q, %v, %+v", row.second, got, err, undoing)
		}
	}
}
