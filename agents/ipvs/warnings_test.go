package ipvs

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/ipvs/config"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/check"
	"systole/resources"
)

func TestServerWarning(t *testing.T) {
	const outage, advisory = resources.ImpactOutage, resources.ImpactAdvisory
	for _, c := range []struct {
		name, options, more string
		servers             string // u is up, d is down, and x is down and drained
		standby, accepts    bool
		justStarted         bool
		impact              resources.Impact
		want                string
	}{
		{name: "healthy", servers: "uu"},
		{name: "one dead", servers: "ud", impact: advisory, want: "10.0.0.2:80 is down (refused)"},
		{name: "one drained", servers: "ux"},
		{name: "one without weight", servers: "ud", more: " weight=0"},
		{name: "one without alerts", servers: "ud", more: " alerts=no"},
		{name: "one still starting", servers: "ud", justStarted: true},
		{name: "all dead", servers: "dd", impact: outage, want: "has no live server"},
		{name: "all dead and removed", servers: "dd", options: " panic=off", accepts: true, impact: outage, want: "no live"},
		{name: "all dead without alerts", servers: "dd", options: " alerts=no", impact: outage, want: "no live"},
		{name: "all drained", servers: "xx", impact: outage, want: "no live"},
		{name: "only one without weight is up", servers: "du", more: " weight=0", impact: outage, want: "no live"},
		{name: "all still starting", servers: "dd", justStarted: true, impact: outage, want: "no live"},
		{name: "a wrong check", servers: "dd", accepts: true, impact: advisory, want: "ignores its checks"},
		{name: "sorry", servers: "dd", more: "; sorry 10.0.0.9", impact: advisory, want: "sorry server 10.0.0.9:80"},
		{name: "sorry for long", servers: "xx", more: "; sorry 10.0.0.9", impact: advisory, want: "sorry server"},
		{name: "sorry during a move", servers: "xx", more: "; sorry 10.0.0.9", justStarted: true},
		{name: "standby, one dead", servers: "ud", standby: true},
		{name: "standby, all dead", servers: "dd", standby: true, want: "the standby director has no live server"},
	} {
		text := "virtual tcp 192.0.2.10:80" + c.options + "; real 10.0.0.1 node=1; real 10.0.0.2 node=2" + c.more
		cfg, err := config.Parse(text, config.Defaults{})
		if err != nil {
			t.Fatal(err)
		}
		in := director.Inputs{Config: cfg, Active: !c.standby, Checks: map[string]check.Status{}, Nodes: map[string]director.Weight{}}
		for i, r := range cfg.Virtuals[0].Reals {
			result := check.Status{Verdict: check.Down, Reason: "refused"}
			if c.servers[i] == 'u' {
				result = check.Status{Verdict: check.Up}
			}
			in.Checks[director.Checks(r)[0].Key()] = result
			in.Nodes[r.Node] = director.Weight{Drain: c.servers[i] == 'x'}
		}
		var d director.Director
		st := control.Status{Role: control.Active, Services: d.Decide(in).Report}
		if !c.justStarted {
			in.Now = in.Now.Add(time.Minute)
			st.Services = d.Decide(in).Report
		}
		if c.standby {
			st.Role = control.Standby
		}
		monitor := resources.Op{Action: resources.ActionMonitor, Interval: time.Second}
		got := ocferr.Warn(monitor, resources.Result{}, serverWarning(st, func(director.Virtual) bool { return c.accepts }))
		if got.Impact != c.impact || !strings.Contains(got.Reason, c.want) || (got.Code == resources.OK) != (c.want == "") {
			t.Errorf("%s: got %+v, want %q with the impact %q", c.name, got, c.want, c.impact)
		}
		if waits := c.justStarted && c.impact == outage; waits != (got.Advice == resources.AdviceWait) {
			t.Errorf("%s: the advice is %q", c.name, got.Advice)
		}
	}
}

func TestNobodyWaitsForDeadServersOutsideTheCluster(t *testing.T) {
	for state, want := range map[string]resources.Advice{director.StateUnknown: resources.AdviceWait, director.StateDown: ""} {
		v := director.Virtual{Settling: true, Servers: []director.Server{{State: state, Excused: true}}}
		warning := serverWarning(control.Status{Role: control.Active, Services: []director.Virtual{v}}, nil)
		got := ocferr.Warn(resources.Op{Action: resources.ActionMonitor, Interval: time.Second}, resources.Result{}, warning)
		if got.Advice != want {
			t.Errorf("%s: the advice is %q, want %q", state, got.Advice, want)
		}
	}
}

func TestAcceptsConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	v := director.Virtual{Servers: []director.Server{{Server: "127.0.0.1:1", Weight: 1}, {Server: l.Addr().String(), Weight: 1}}}
	open := instance{}.acceptsConnections(t.Context(), v)
	l.Close()
	if got := fmt.Sprint(open, instance{}.acceptsConnections(t.Context(), v)); got != "true false" {
		t.Errorf("with a listener and without one: %s", got)
	}
}
