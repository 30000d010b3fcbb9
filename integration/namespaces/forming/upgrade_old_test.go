package forming

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/api/problem"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// This file tests how a release that is too old is refused, and both ways that the refusal names.

// tooOld follows the name of the node that a refusal is about.
const tooOld = "runs Systole 1.4.0"

// Neither the old node nor its peer can be reloaded onto this release until both run the last one. Nothing stops.
func TestUpgradeByWayOfTheLastRelease(t *testing.T) {
	last := released(t, nscluster.LastRelease)
	if nscluster.RanApart(t) {
		return
	}
	l := begin(t, nscluster.Options{Bin: released(t, nscluster.TooOld), Nodes: 2, DetectWithin: unhurried})
	active, idle := l.servePair(takesAddresses)
	l.bothTogether()
	since := time.Now()

	l.refusesUpgrade(active, exit.Config, active)
	l.must(l.c.SignalDaemon(active, syscall.SIGHUP))
	l.logsSay(active, "reload refused")
	l.reloadUnnoticed(active, last)
	l.refusesUpgrade(active, exit.TempFail, idle)
	l.runs(active, last)
	l.reloadUnnoticed(idle, last)
	l.reloadUnnoticed(active, nscluster.Bin())
	l.reloadUnnoticed(idle, nscluster.Bin())

	l.must(l.c.Install(idle, released(t, nscluster.TooOld)), l.c.SignalDaemon(idle, syscall.SIGHUP))
	l.logsSay(idle, "is too old to replace this daemon")
	if outage := l.c.Client.Outage(since); outage >= unhurried {
		t.Errorf("an outage of %v\n%s", outage, l.logs())
	}
}

// A node is started beside one of the other release, first the new one and then the old one. Neither is let in, and nobody is
// fenced. In between, both are stopped and upgraded together.
func TestUpgradeOfAStoppedNode(t *testing.T) {
	old := released(t, nscluster.TooOld)
	if nscluster.RanApart(t) {
		return
	}
	l := begin(t, nscluster.Options{Bin: old, Nodes: 2, DetectWithin: unhurried})
	active, idle := l.servePair(`primitive power stonith:fence_dummy params pcmk_host_list="a b" type=fail` + "\nproperty stonith-enabled=true\n")
	l.bothTogether()
	staysApart := func(current, outdated *netlab.Node) {
		since := time.Now()
		l.must(l.c.StartDaemon(idle))
		l.await(current, "the refusal", func(s status) bool { return strings.Contains(strings.Join(s.Warnings, " "), outdated.Name+" "+tooOld) })
		time.Sleep(10 * unhurried) // beyond the ride-out
		if out, err := l.c.Crm(t.Context(), current, "health"); err == nil {
			t.Errorf("crm health succeeds on %s:\n%s", current.Name, out)
		}
		isRefusal := func(p problem.Problem) bool {
			return p.Kind == problem.Machine && p.Subject == "release of "+outdated.Name
		}
		if open, err := api.NewClient(l.c.Socket(current)).Problems(t.Context()); !slices.ContainsFunc(open, isRefusal) {
			t.Errorf("the problems on %s are %v, %v", current.Name, open, err)
		}
		for _, n := range l.c.Nodes {
			if attempts, err := api.NewClient(l.c.Socket(n)).FenceHistory(t.Context(), ""); len(attempts) > 0 || err != nil {
				t.Errorf("%s has tried to fence: %+v (%v)\n%s", n.Name, attempts, err, l.logs())
			}
		}
		l.await(active, "it is alone", func(s status) bool { return s.Quorum && s.online() == active.Name })
		if outage := l.c.Client.Outage(since); outage >= unhurried {
			t.Errorf("an outage of %v\n%s", outage, l.logs())
		}
	}

	l.end(idle)
	l.must(l.c.Install(idle, nscluster.Bin()))
	staysApart(idle, active)

	l.end(idle)
	l.end(active)
	l.must(l.c.Install(active, nscluster.Bin()), l.c.StartDaemon(active), l.c.StartDaemon(idle))
	l.bothTogether()
	l.serveFrom(active)

	l.end(idle)
	l.must(l.c.Install(idle, old))
	staysApart(active, idle)

	l.end(idle)
	l.must(l.c.Install(idle, nscluster.Bin()), l.c.StartDaemon(idle))
	l.bothTogether()
	if v := l.c.Wire.Violations(); len(v) > 0 {
		t.Errorf("SAFETY: two owners: %s", strings.Join(v, "; "))
	}
}

// A machine of an old release cannot join, and a new one is not admitted to an old cluster.
func TestUpgradeBeforeJoining(t *testing.T) {
	old := released(t, nscluster.TooOld)
	if nscluster.RanApart(t) {
		return
	}
	for name, bins := range map[string]struct{ cluster, joiner string }{"old joiner": {nscluster.Bin(), old}, "old cluster": {old, nscluster.Bin()}} {
		t.Run(name, func(t *testing.T) {
			l := begin(t, nscluster.Options{Bin: bins.cluster, DetectWithin: unhurried})
			a, c := l.c.Nodes[0], l.c.Nodes[2]
			l.crm(c, "cluster", "leave")
			l.ended(c)
			l.forget(c)
			token := filepath.Join(c.Dir, "token")
			l.must(l.c.Install(c, bins.joiner), os.WriteFile(token, []byte(l.crm(a, "cluster", "token", "--quiet")), 0o600))
			join := []string{"cluster", "join", a.Addr.String(), "--token-file", token}
			if bins.joiner == old {
				l.refused(76, tooOld, c, join...)
			} else {
				l.crm(c, join...)
				l.must(l.c.StartDaemon(c))
				l.await(c, "the refusal", func(s status) bool { return strings.Contains(strings.Join(s.Warnings, " "), "a "+tooOld) })
			}
			l.await(a, "two members", func(s status) bool { return len(s.Nodes) == 2 })
		})
	}
}

// refusesUpgrade installs this release, and checks that the reload is refused because of an outdated node.
func (l *life) refusesUpgrade(n *netlab.Node, status exit.Code, outdated *netlab.Node) {
	l.Helper()
	err := l.c.Upgrade(l.Context(), n, nscluster.Bin())
	refusal, exited := errors.AsType[*netlab.ExitError](err)
	if !exited || refusal.Code != int(status) || !strings.Contains(err.Error(), outdated.Name+" "+tooOld) {
		l.Fatalf("the reload of %s: got %v, want status %d because of %s", n.Name, err, status, outdated.Name)
	}
}

func (l *life) logsSay(n *netlab.Node, words string) {
	l.Helper()
	said := func() bool {
		log, _ := os.ReadFile(filepath.Join(n.Dir, "systoled.log"))
		return strings.Contains(string(log), words)
	}
	if !waittest.Within(waitTimeout, 50*time.Millisecond, said) {
		l.Fatalf("%s has not logged %q\n%s", n.Name, words, l.logs())
	}
}
