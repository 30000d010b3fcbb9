package forming

import (
	"context"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// A pair is upgraded one machine after the other, while clients ask for the page and the configuration is changed. In between, each
// machine loses its power while it serves, so that each release takes over from the other and takes it in again.
func TestRollingUpgradeOfAPair(t *testing.T) {
	old := released(t, nscluster.LastRelease)
	if nscluster.RanApart(t) {
		return
	}
	l := begin(t, nscluster.Options{Bin: old, Nodes: 2, DetectWithin: unhurried})
	first, second := l.servePair("property two-node-takeover=addresses\n")
	l.bothTogether()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	written := make(chan []string, 1)
	go func() { written <- l.write(writing) }()

	l.reloadUnnoticed(first, nscluster.Bin())
	l.failOver(first, second)
	l.failOver(second, first)
	l.runs(first, nscluster.Bin())
	l.runs(second, old)
	l.reloadUnnoticed(second, nscluster.Bin())
	l.reloadUnnoticed(first, old)
	l.reloadUnnoticed(second, old)

	stop()
	acknowledged := <-written
	t.Logf("%d acknowledged changes", len(acknowledged))
	if len(acknowledged) < len(l.c.Nodes) {
		t.Error("too few changes were acknowledged")
	}
	for _, n := range l.c.Nodes {
		l.hasAttributes(n, append(acknowledged, "without-a", "without-b"))
	}
	if v := l.c.Wire.Violations(); len(v) > 0 {
		t.Errorf("SAFETY: two owners: %s", strings.Join(v, "; "))
	}
	if t.Failed() {
		t.Log(l.logs())
	}
}

func (l *life) bothTogether() {
	l.Helper()
	for _, n := range l.c.Nodes {
		l.pair(n, "together")
	}
}

// reloadUnnoticed puts the programs of bin in place on one machine of a pair. Nothing may stop.
func (l *life) reloadUnnoticed(n *netlab.Node, bin string) {
	l.Helper()
	since := time.Now()
	l.must(l.c.Upgrade(l.Context(), n, bin))
	l.bothTogether()
	time.Sleep(unhurried) // a lease that is not renewed ends in this time
	l.runs(n, bin)
	stops := l.c.CountSince(since, "resource stopped", "stopping resources without")
	outage := l.c.Client.Outage(since)
	if stops[0]+stops[1] > 0 || outage >= unhurried {
		l.Fatalf("the reload of %s has caused %v stops and an outage of %v\n%s", n.Name, stops, outage, l.logs())
	}
}

// failOver cuts the power of the serving machine, has the survivor go on alone and take a change, and boots the other again.
func (l *life) failOver(dead, survivor *netlab.Node) {
	l.Helper()
	l.servedBy(dead)
	dead.PowerCut()
	l.servedBy(survivor)
	since := time.Now()
	l.crm(survivor, "-F", "node", "clearstate", dead.Name)
	l.crm(survivor, "node", "attribute", "a", "set", "without-"+dead.Name, "1")
	l.must(l.c.Boot(dead))
	l.bothTogether()
	outage := l.c.Client.Outage(since)
	if outage >= unhurried {
		l.Errorf("the return of %s has caused an outage of %v", dead.Name, outage)
	}
}
