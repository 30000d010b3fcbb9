package restarter

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/restart"
	"systole/crm/service/apiserver"
)

// cluster has one resource. It needs stopTakes to become idle, and 10 ms for a commit.
type cluster struct {
	apiserver.Backend
	t       *testing.T
	mu      sync.Mutex
	cib     *cib.CIB
	changed wake.Bell
}

const stopTakes = 5 * time.Second

func startMarked(t *testing.T) *cluster {
	first, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration>
		<crm_config/><nodes/><resources><primitive id="www" class="ocf" provider="systole" type="Dummy"/></resources><constraints/>
		</configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, cib: first}
	c.mark()
	go Restarter{CIB: c.current, Changed: c.changed.Wait, Backend: c, Log: slog.New(slog.DiscardHandler)}.Run(t.Context())
	return c
}

func (c *cluster) current() *cib.CIB {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cib
}

func (c *cluster) apply(op cib.Op, expected *cib.Version) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, err := c.cib.Apply([]cib.Op{op}, expected, cib.Stamp{})
	if err == nil {
		c.cib = next
		c.changed.Ring()
	}
	return err
}

func (c *cluster) must(op cib.Op) {
	if err := c.apply(op, nil); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) resource() *cib.Element { return cib.FindID(c.current().Root(), "www") }

func (c *cluster) mark() {
	c.must(cib.Op{Kind: cib.OpReplace, Section: "resources", Data: restart.WithStop(c.resource())})
}

func (c *cluster) marked() bool { return restart.Marks(c.current().Configuration()) != nil }

func (c *cluster) Settle(ctx context.Context, _ time.Duration) (api.Settled, error) {
	return api.Settled{Settled: wake.Sleep(ctx, stopTakes)}, ctx.Err()
}

func (c *cluster) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	time.Sleep(10 * time.Millisecond)
	expected, err := cib.ParseExpected(p.ExpectVersion)
	if err != nil {
		return api.ProposeReply{}, err
	}
	patch, err := cib.Parse([]byte(p.Operations[0].XML))
	if err != nil {
		return api.ProposeReply{}, err
	}
	if err := c.apply(cib.Op{Kind: cib.OpPatch, Data: patch}, &expected); err != nil {
		return api.ProposeReply{Code: int(exit.Of(err)), Message: err.Error()}, nil
	}
	return api.ProposeReply{}, nil
}

// A script that sets a cluster property again and again must not keep the resource stopped.
func TestRestartEndsWhileTheConfigurationChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startMarked(t)
		for began := time.Now(); time.Since(began) < 2*stopTakes; time.Sleep(23 * time.Millisecond) {
			counter := cib.New("nvpair", "id", "counter", "name", "counter", "value", time.Since(began).String())
			set := cib.New("cluster_property_set", "id", "script").Append(counter)
			c.must(cib.Op{Kind: cib.OpModify, Section: "crm_config", Data: set, AllowCreate: true})
		}
		if c.marked() {
			t.Error("the resource is still marked")
		}
	})
}

func TestLaterRestartKeepsItsMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startMarked(t)
		time.Sleep(stopTakes)
		c.must(cib.Op{Kind: cib.OpReplace, Section: "resources", Data: restart.Without(c.resource(), restart.Marks(c.resource()))})
		c.mark()
		if time.Sleep(stopTakes); !c.marked() {
			t.Error("the second restart has lost its mark before the stop could end")
		}
		if time.Sleep(stopTakes); c.marked() {
			t.Error("the second restart does not end")
		}
	})
}
