package drillrunner

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/drill"
	"systole/crm/service/apiserver"
)

// webOn is the CIB of a pair whose only service runs on a node.
func webOn(t *testing.T, node string) *cib.CIB {
	t.Helper()
	state := func(name string) string {
		operation := `operation="monitor" rc-code="7" transition-key="1:1:7:x"`
		if name == node {
			operation = `operation="start" rc-code="0" transition-key="1:1:0:x"`
		}
		return fmt.Sprintf(`<node_state id="%[1]s" uname="%[1]s" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="%[1]s"><lrm_resources><lrm_resource id="web" class="ocf" provider="systole" type="Dummy">
<lrm_rsc_op id="web_last_0" %[2]s call-id="1" op-status="0" interval="0"/></lrm_resource></lrm_resources></lrm></node_state>`, name, operation)
	}
	doc, err := cib.ParseCIB([]byte(`<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="a"><configuration>
<crm_config><cluster_property_set id="options"><nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="a" uname="a"/><node id="b" uname="b"/></nodes>
<resources><primitive id="web" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration>
<status>` + state("a") + state("b") + `</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// slowDC accepts every change. It reports an idle cluster, the first time after a delay.
type slowDC struct {
	apiserver.Backend
	delay time.Duration
	// committed is the DC's CIB from that answer on. The conductor has to catch up to see it.
	committed, known *cib.CIB
	answered         bool
}

func (*slowDC) Propose(context.Context, api.Proposal) (api.ProposeReply, error) {
	return api.ProposeReply{}, nil
}

func (dc *slowDC) Settle(context.Context, time.Duration) (api.Settled, error) {
	if !dc.answered {
		time.Sleep(dc.delay)
	}
	dc.answered = true
	return api.Settled{Settled: true}, nil
}

func (dc *slowDC) catchUp(context.Context) {
	if dc.answered {
		dc.known = dc.committed
	}
}

func never() <-chan struct{} { return nil }

// countingDC is busy until the service has arrived.
type countingDC struct {
	slowDC
	arrived chan struct{}
	asked   int
}

func (dc *countingDC) Settle(_ context.Context, timeout time.Duration) (api.Settled, error) {
	dc.asked++
	select {
	case <-dc.arrived:
		return api.Settled{Settled: true}, nil
	case <-time.After(timeout):
		return api.Settled{}, nil
	}
}

func TestMoveWaitsForTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dc := &countingDC{arrived: make(chan struct{})}
		before, after := webOn(t, "a"), webOn(t, "b")
		const startTakes = 8110 * time.Millisecond
		time.AfterFunc(startTakes, func() { close(dc.arrived) })
		current := func() *cib.CIB {
			select {
			case <-dc.arrived:
				return after
			default:
				return before
			}
		}
		changed := func() <-chan struct{} { return dc.arrived }
		r := run{Conductor: &Conductor{Backend: dc, CatchUp: dc.catchUp, CIB: current, Changed: changed}}
		_, err := r.move(t.Context(), drill.Services{{ID: "web", Node: "b", Members: []string{"web"}}})
		if late := r.longest - startTakes; err != nil || late < 0 || late > 4*precision || dc.asked > 10 {
			t.Errorf("measured %v, asked the DC %d times, error %v", r.longest, dc.asked, err)
		}
	})
}

func TestMoveIsJudgedByTheNewestStatus(t *testing.T) {
	const stuck = "the cluster did not bring up web on b"
	for _, row := range []struct {
		name, endsOn string
		delay        time.Duration
		wantErr      string
	}{
		{"the DC answers late", "b", 2 * stuckAfter, ""},
		{"this node lags behind", "b", 0, ""},
		{"the service stays", "a", 0, stuck},
		{"the service stays and the DC answers late", "a", 2 * stuckAfter, stuck},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dc := &slowDC{delay: row.delay, known: webOn(t, "a"), committed: webOn(t, row.endsOn)}
				known := func() *cib.CIB { return dc.known }
				r := run{Conductor: &Conductor{Backend: dc, CatchUp: dc.catchUp, CIB: known, Changed: never}}
				_, err := r.move(t.Context(), drill.Services{{ID: "web", Node: "b", Members: []string{"web"}}})
				got := ""
				if err != nil {
					got = err.Error()
				}
				if got != row.wantErr {
					t.Errorf("error %q, want %q", got, row.wantErr)
				}
			})
		})
	}
}
