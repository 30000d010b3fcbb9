package forming

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// upgradeEnv switches the upgrade test on.
const upgradeEnv = "SYSTOLE_UPGRADE"

// unhurried is the detect-within: long enough for a busy machine, and shorter than the outage of a service that moves.
const unhurried = 2 * time.Second

// buildReleases builds what the upgrade test needs, and makes sure that a test that was asked for is not skipped.
func buildReleases() error {
	if os.Getenv(upgradeEnv) != "1" || netlab.Inside() {
		return nil
	}
	nscluster.Required = true
	for _, commit := range []string{nscluster.LastRelease, nscluster.TooOld} {
		if _, err := nscluster.Released(commit); err != nil {
			return err
		}
	}
	return nil
}

// All nodes are upgraded at the same moment, and then go back one after the other, while clients ask for the page and the
// configuration is changed. No node may be lost, the page must stay where it is, and no acknowledged change may be missing.
func TestUpgradeAllAtOnce(t *testing.T) {
	old := released(t, nscluster.LastRelease)
	if nscluster.RanApart(t) {
		return
	}
	l := begin(t, nscluster.Options{Bin: old, DetectWithin: unhurried})
	l.servePage()
	l.underLoad("the upgrade", nscluster.Bin(), func() {
		var all sync.WaitGroup
		for _, n := range l.c.Nodes {
			all.Go(func() {
				if err := l.c.Upgrade(t.Context(), n, nscluster.Bin()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
	l.underLoad("going back", old, func() {
		for _, n := range l.c.Nodes {
			l.must(l.c.Upgrade(t.Context(), n, old))
		}
	})
}

// One node of three is upgraded, and then two. Each time, the serving node loses its power under load. Then all go back.
func TestUpgradeOfThreeWithPowerCuts(t *testing.T) {
	old := released(t, nscluster.LastRelease)
	if nscluster.RanApart(t) {
		return
	}
	l := begin(t, nscluster.Options{Bin: old, DetectWithin: unhurried})
	l.servePage()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	written := make(chan []string, 1)
	go func() { written <- l.write(writing) }()

	a, b, c := l.c.Nodes[0], l.c.Nodes[1], l.c.Nodes[2]
	for _, step := range []struct{ upgraded, dead *netlab.Node }{{a, a}, {b, c}} { // a node of each release dies
		l.must(l.c.Upgrade(t.Context(), step.upgraded, nscluster.Bin()))
		l.serveFrom(step.dead)
		since := time.Now()
		step.dead.PowerCut()
		if !l.c.Client.Await(t.Context(), since, waitTimeout, func(body string) bool { return strings.TrimSpace(body) != step.dead.Name }) {
			t.Fatalf("no node has taken over from %s\n%s", step.dead.Name, l.logs())
		}
		t.Logf("the power cut of %s: an outage of %v", step.dead.Name, l.c.Client.Outage(since))
		l.must(l.c.Boot(step.dead), l.c.AwaitOnline(t.Context()))
	}
	l.must(l.c.Upgrade(t.Context(), c, nscluster.Bin()))
	stop()
	acknowledged := <-written
	l.underLoad("going back", old, func() {
		for _, n := range l.c.Nodes {
			l.must(l.c.Upgrade(t.Context(), n, old))
		}
	})
	for _, n := range l.c.Nodes {
		l.hasAttributes(n, acknowledged)
	}
}

// serveFrom has a node serve the page, wherever that is now.
func (l *life) serveFrom(n *netlab.Node) {
	l.crm(n, "-w", "configure", "location", "wanted", nscluster.Group, "inf:", n.Name)
	l.crm(n, "-w", "configure", "delete", "wanted")
	l.servedBy(n)
}

// released returns the directory with the programs of a release, or skips the test.
func released(t *testing.T, commit string) string {
	if os.Getenv(upgradeEnv) != "1" {
		t.Skipf("it builds earlier releases: make upgrade runs it, with %s=1", upgradeEnv)
	}
	bin, err := nscluster.Released(commit)
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// servePage starts the page. The web server's directory is a secret, so that it starts only where that is known.
func (l *life) servePage() {
	l.must(l.c.Configure(l.Context(), l.c.GroupText()))
	l.crm(l.c.Nodes[0], "resource", "secret", "stash", "www", "root")
	l.crm(l.c.Nodes[0], "-w", "resource", "start", nscluster.Group)
	go l.c.Wire.Run(l.Context())
	go l.c.Client.Run(l.Context())
	if !l.c.Client.Await(l.Context(), time.Now(), waitTimeout, func(string) bool { return true }) {
		l.Fatalf("the page is not served\n%s", l.logs())
	}
}

// underLoad checks that clients and administrators lose nothing while change puts the programs of bin in place.
func (l *life) underLoad(what, bin string, change func()) {
	before, _ := l.c.Client.Last()
	since := time.Now()
	writing, stop := context.WithCancel(l.Context())
	defer stop()
	written := make(chan []string, 1)
	go func() { written <- l.write(writing) }()
	change()
	l.await(l.c.Nodes[0], "all are online after "+what, func(s status) bool { return s.online() == "a b c" })
	time.Sleep(2 * unhurried) // a lease that is not renewed ends in this time, and a deputy that was left behind would act
	stop()
	acknowledged := <-written

	after, _ := l.c.Client.Last()
	outage := l.c.Client.Outage(since)
	l.Logf("%s: %v, longest outage %v, %d acknowledged changes", what, time.Since(since).Round(time.Second), outage, len(acknowledged))
	if after.Body != before.Body || outage >= unhurried {
		l.Errorf("%s: served by %s after %s, with an outage of %v", what, after.Body, before.Body, outage)
	}
	harm := []string{"node lost", "resource stopped", "stopping resources without", "lost its copy of the secrets"}
	for i, count := range l.c.CountSince(since, harm...) {
		if count > 0 {
			l.Errorf("%s: %d times %q", what, count, harm[i])
		}
	}
	if len(acknowledged) < len(l.c.Nodes) {
		l.Errorf("%s: only %d changes were acknowledged", what, len(acknowledged))
	}
	for _, n := range l.c.Nodes {
		l.runs(n, bin)
		l.hasAttributes(n, acknowledged)
	}
	l.movePage(before.Body)
	if v := l.c.Wire.Violations(); len(v) > 0 {
		l.Errorf("SAFETY: %s: two owners: %s", what, strings.Join(v, "; "))
	}
	if l.Failed() {
		l.Fatal(l.logs())
	}
}

// hasAttributes checks that a node has all acknowledged changes.
func (l *life) hasAttributes(n *netlab.Node, acknowledged []string) {
	l.Helper()
	shown := l.crm(n, "configure", "show")
	for _, name := range acknowledged {
		if !strings.Contains(shown, name+"=") {
			l.Errorf("SAFETY: node %s lacks the acknowledged attribute %s", n.Name, name)
		}
	}
}

// write sets new attributes through each node in turn until ctx is done. It returns the names of those that were acknowledged.
func (l *life) write(ctx context.Context) (acknowledged []string) {
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprint("written-", time.Now().UnixMicro())
		if _, err := l.c.Crm(l.Context(), l.c.Nodes[i%len(l.c.Nodes)], "node", "attribute", "a", "set", name, "1"); err == nil {
			acknowledged = append(acknowledged, name)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return acknowledged
}

// runs checks that a node's daemon is the program in bin.
func (l *life) runs(n *netlab.Node, bin string) {
	program, err := os.ReadFile(filepath.Join(bin, "systoled"))
	l.must(err)
	sum, err := l.sh(n, fmt.Sprintf("sha256sum /proc/%d/exe", l.c.DaemonPID(n)))
	if !strings.HasPrefix(sum, fmt.Sprintf("%x", sha256.Sum256(program))) {
		l.Errorf("node %s does not run the program in %s: %q, %v", n.Name, bin, sum, err)
	}
}

// movePage has another node serve the page, which takes the secret.
func (l *life) movePage(from string) {
	to := l.c.Nodes[0]
	if strings.TrimSpace(from) == to.Name {
		to = l.c.Nodes[1]
	}
	l.crm(to, "-w", "resource", "move", nscluster.Group, to.Name)
	if !l.c.Client.Await(l.Context(), time.Now(), waitTimeout, func(body string) bool { return strings.TrimSpace(body) == to.Name }) {
		l.Errorf("node %s does not serve the page", to.Name)
	}
}
