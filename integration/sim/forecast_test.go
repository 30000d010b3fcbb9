package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/consensus/lease"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/service/apiserver"
)

// TestForecast draws a configuration, asks a daemon for its forecast, cuts a node's power, and compares.
func TestForecast(t *testing.T) {
	play := func(seed uint64) Report { return simulation(tryForecast).bubble(t, forecastOptions(seed)) }
	totals := eachSeed(t, 12, play, func(seed uint64, r Report) {
		if len(r.Problems) > 0 {
			t.Error(failure("sim-forecast", seed, r))
		}
	})
	for _, what := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%6d  %s", totals[what], what)
	}
	if totals["seeds"] >= 12 && (totals[promised] == 0 || totals[denied] == 0 || totals[pessimistic] > totals[denied]/4) {
		t.Error("the forecast must promise some failovers, deny others, and rarely deny one that comes")
	}
}

const (
	promised    = "promised"
	denied      = "denied"
	pessimistic = "denied, but came"
)

// trial is one configuration and one power cut.
type trial struct {
	*cluster
	text string
	note func(string)
}

func forecastOptions(seed uint64) Options {
	o := Options{Seed: seed, Nodes: []int{2, 3, 2, 4, 2, 3, 2, 5}[seed%8], Links: 1, story: func(*cluster, context.Context) {}}
	if seed%32 == 3 || seed%32 == 7 {
		o.voters = 3
	}
	if seed%16 == 4 {
		o.Links = 2
	}
	if seed%11 != 0 { // fewer beats make a cheaper run
		o.timing = func(t *lease.Timing) { *t, _ = lease.Derive(2 * time.Second) }
	}
	return o
}

func tryForecast(o Options) Report {
	counts := map[string]int{}
	x := trial{cluster: newCluster(o), note: func(what string) { counts[what]++ }}
	x.world.takeover = pair.Nothing // nothing may run twice
	x.text = x.drawSite()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if doc, err := x.site(); err != nil {
		x.fail("the configuration is refused: %v", err)
	} else if x.assemble(ctx, doc); !x.failed() {
		x.run(ctx)
	}
	x.close()
	r := x.report(o.Nodes, 1)
	r.Mode, r.Counts = "configuration\n"+x.text, counts
	return r
}

func (x *trial) site() (*cib.CIB, error) {
	d := clitext.NewDraft(nil)
	if err := d.Load(x.text, clitext.LoadUpdate); err != nil {
		return nil, err
	}
	return cib.FromRoot(x.firstCIB().Root().WithChildren(d.Configuration(), cib.New("status")))
}

func (x *trial) oneIn(n int) bool { return x.rng.IntN(n) == 0 }

func (x *trial) pick(choices ...string) string { return draw(x.cluster, choices) }

// drawSite returns a configuration in the shell's syntax. The product knows nothing of the agents Disk and Database.
func (x *trial) drawSite() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	nodes := x.names()
	for i, n := range nodes {
		line("node %d: %s attributes standby=%v maintenance=%v", i+1, n, i > 0 && x.oneIn(12), i > 0 && x.oneIn(30))
	}
	fencing := x.rng.IntN(5) < 2
	line("property stonith-enabled=%v startup-fencing=false no-quorum-policy=%s ride-out=%s", fencing,
		x.pick("stop", "stop", "stop", "stop", "suicide", "demote", "freeze", "ignore"), x.pick("0", "2s", "6s"))
	if !x.oneIn(6) {
		line("property two-node-takeover=%s", x.pick("fenced", "addresses", "addresses", "everything"))
	}
	if x.oneIn(3) {
		line("property two-node-tiebreaker=10.0.0.254")
	}
	line("rsc_defaults resource-stickiness=%s", x.pick("0", "100"))
	line("op_defaults timeout=%s", x.pick("1s", "2s"))
	if fencing {
		targets := slices.DeleteFunc(slices.Clone(nodes), func(string) bool { return x.oneIn(8) })
		line(`primitive pdu stonith:fence_sim params pcmk_host_list="z %s" pcmk_delay_base=%s`, strings.Join(targets, " "), x.pick("0", "0", "3s"))
		if x.oneIn(6) {
			line("location pdu-away pdu -inf: %s", x.pick(nodes...))
		}
	}
	var previous string
	for i := range 1 + x.rng.IntN(3) {
		name := fmt.Sprint("s", i)
		target := x.drawService(name, line)
		if x.oneIn(5) {
			line("location %s%s %[2]s -inf: %s", x.pick("cli-ban-", "never-"), name, x.pick(nodes...))
		}
		if x.oneIn(3) {
			line("location prefer-%s %[1]s 50: %s", name, x.pick(nodes...))
		}
		if i > 0 && x.oneIn(3) {
			line("colocation with-%s %s: %s %s", name, x.pick("inf", "inf", "-inf", "20"), target, previous)
		}
		if i > 0 && x.oneIn(4) {
			line("order after-%s Mandatory: %s %[1]s:start", name, strings.Replace(previous, "Promoted", "promote", 1))
		}
		previous = target
	}
	line("property takeover-deadline=%s", x.pick("0", "1s", "10s", "20s"))
	line("rsc_defaults shared-data=%s", x.pick("true", "true", "false"))
	return b.String()
}

// drawService returns the name by which a colocation refers to the service.
func (x *trial) drawService(name string, line func(string, ...any)) string {
	if x.oneIn(6) {
		line("primitive %s-db ocf:sim:Database params data=%[1]s", name)
		line("clone %s %[1]s-db meta promotable=true", name)
		line("location score-%s %[1]s rule $role=Promoted 10: #uname ne %s", name, x.pick("z", "z", "b"))
		return name + ":Promoted"
	}
	var members []string
	for i := range 1 + x.rng.IntN(3) {
		id := fmt.Sprint(name, "-", i)
		members = append(members, id)
		if x.oneIn(3) {
			line("primitive %s ocf:sim:Disk params dev=%[1]s", id)
			continue
		}
		line("primitive %s ocf:sim:IPaddr2 params ip=10.0.%s.%d %s", id, name[1:], i+1, x.pick("", "meta requires=quorum"))
	}
	line("group %s %s", name, strings.Join(members, " "))
	return name
}

// rest waits until the DC has had nothing to do for a while, or has given up on a node.
func (x *trial) rest() {
	for quiet, polls := 0, 0; quiet < 4 && polls < 80; polls++ {
		time.Sleep(500 * time.Millisecond)
		quiet++
		dc := x.dc()
		if dc == nil || !dc.up().Controller().Settled() || (x.paired() && !x.together()) {
			quiet = 0
		}
	}
}

func (x *trial) run(ctx context.Context) {
	x.world.setDevices(deviceFaults{status: draw(x.cluster, []powerStatus{truthful, alwaysOn, alwaysOn})})
	x.rest()
	alive := slices.Clone(x.names())
	switch {
	case len(alive) > 2 && x.oneIn(8):
		x.machines[alive[1]].powerOff()
		alive = slices.Delete(alive, 1, 2)
		time.Sleep(2 * x.timing.DetectWithin)
		x.rest()
	case len(alive) == 2 && x.oneIn(12):
		x.dropPings()
		time.Sleep(30 * time.Second)
	}
	asked := x.machines[x.pick(alive...)].up()
	if asked == nil {
		x.fail("a node has reset itself")
		return
	}
	f, err := asked.Backend().(apiserver.Forecaster).Failover(ctx, false)
	x.must(err)
	if len(f.Services) == 0 {
		x.note("configurations in which nothing runs")
		return
	}
	x.note("power cuts")
	victim := draw(x.cluster, f.Services).Node
	services := slices.DeleteFunc(f.Services, func(s forecast.Service) bool { return s.Node != victim })
	x.machines[victim].powerOff()
	took := x.arrivals(services, victim)
	for _, s := range services {
		x.compare(s, took[s.Name])
	}
}

// allowance is a wait as the slowest clock counts it, with time for the fence device, an election and the starts.
func (x *trial) allowance(s forecast.Service) time.Duration {
	return s.Wait()*11/10 + x.timing.DetectWithin/2 + 500*time.Millisecond
}

// givenUpAfter is for how long a failover that was denied is waited for.
const givenUpAfter = 30 * time.Second

// arrivals returns when each service first ran again; 0 for never.
func (x *trial) arrivals(services []forecast.Service, victim string) map[string]time.Duration {
	took := map[string]time.Duration{}
	limit := givenUpAfter
	for _, s := range services {
		limit = max(limit, x.allowance(s))
	}
	for cut := time.Now(); time.Since(cut) < limit; {
		time.Sleep(100 * time.Millisecond)
		inPlace := 0
		for _, s := range services {
			if took[s.Name] == 0 && x.host(s) != "" {
				took[s.Name] = time.Since(cut)
				x.trace.add(x.host(s), "has taken over %s from %s", s.Name, victim)
			}
			if took[s.Name] > 0 && x.host(s) == s.To {
				inPlace++
			}
		}
		if inPlace == len(services) {
			break
		}
	}
	return took
}

// host is the machine that runs a service; "" while a part of it runs nowhere.
func (x *trial) host(s forecast.Service) string {
	var on []string
	for _, id := range slices.Backward(s.Resources) {
		on = x.world.where(id)
		if len(on) == 0 {
			return ""
		}
	}
	return on[0]
}

func (x *trial) compare(s forecast.Service, took time.Duration) {
	if s.Verdict != forecast.Ready && s.Verdict != forecast.Untested {
		x.note(denied)
		x.note(fmt.Sprint(denied, ": ", s.Cause.Reason))
		if took > 0 {
			x.note(pessimistic)
			x.note(fmt.Sprint(pessimistic, ": ", s.Cause.Reason))
		}
		return
	}
	x.note(promised)
	switch {
	case x.host(s) == "":
		x.fail("%s did not fail over; the forecast was %+v", s.Name, s)
	case x.host(s) != s.To:
		x.fail("%s went to %s; the forecast was %+v", s.Name, x.host(s), s)
	case took > x.allowance(s):
		x.fail("%s took %v; the forecast was %+v", s.Name, took, s)
	case took < s.Wait()*9/10-x.timing.DetectWithin:
		x.note("promised, and came sooner")
	}
}
