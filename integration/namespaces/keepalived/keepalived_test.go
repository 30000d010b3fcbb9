package keepalived

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/crm/consensus/lease"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

var (
	seed   = flag.Uint64("seed", 1, "seed of the steps")
	count  = flag.Int("steps", 26, "steps for each configuration")
	detect = flag.Duration("detect-within", 1500*time.Millisecond, "of the clusters: more than the default, since they all share this machine")
	keep   = flag.String("keep", "", "copy the logs of configurations that fail to this `directory`")
	alone  = flag.Bool("alone", false, "no other site is being played, so that one slow step is a failure")
)

// siteEnv names the one site that this process plays. A process can have only one lab.
const siteEnv = "SYSTOLE_KEEPALIVED_SITE"

func TestMain(m *testing.M) {
	switch {
	case os.Getenv("SYSTOLE_LONG") == "": // do not even build the programs
		os.Exit(m.Run())
	case os.Getenv(siteEnv) != "":
		os.Exit(netlab.Suite(m.Run))
	}
	nscluster.Main(m)
}

func TestSameAsKeepalived(t *testing.T) {
	long(t)
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Skip("needs the package keepalived")
	}
	if i := slices.IndexFunc(sites, func(s site) bool { return s.name == os.Getenv(siteEnv) }); i >= 0 {
		play(t, sites[i])
		return
	}
	reports := make([]string, len(sites))
	var all sync.WaitGroup // t.Parallel would run only as many as there are processors, and these mostly wait
	for i, s := range sites {
		all.Go(func() { t.Run(s.name, func(t *testing.T) { reports[i] = playInChild(t, s) }) })
	}
	all.Wait()
	// The sites share the processors and the kernel, so a slow step may be another site's doing.
	for i, s := range sites {
		if strings.Contains(reports[i], slowStep) {
			t.Run(s.name+"-alone", func(t *testing.T) { playInChild(t, s, "-alone") })
		}
	}
}

// slowStep marks a step in a site's report at which Systole was slower by more than chance.
const slowStep = "Systole was slower in this step"

// playInChild plays a site in a process of its own, and returns its report.
func playInChild(t *testing.T, s site, flags ...string) string {
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.run=^TestSameAsKeepalived$",
		fmt.Sprint("-seed=", *seed), fmt.Sprint("-steps=", *count), fmt.Sprint("-detect-within=", *detect), "-keep="+*keep)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SYSTOLE_NETLAB_") })
	cmd.Env = append(cmd.Env, siteEnv+"="+s.name)
	out, err := cmd.CombinedOutput()
	report := string(out)
	t.Log(report)
	if err != nil || !strings.Contains(report, "--- PASS") {
		t.Errorf("with -seed %d: %v", *seed, err)
	}
	return report
}

func long(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const (
	// quiet is how long nothing must change before a step is over: a VRRP backup waits for 3.6 s.
	quiet = 4500 * time.Millisecond
	// glance is the time between two looks at the machines.
	glance = 50 * time.Millisecond
	// waitTimeout is how long the two pairs have to come to the same end.
	waitTimeout = 45 * time.Second
	// chance is what Systole may be slower by in one step. It is the interval of scripts and advertisements, whose phase differs.
	chance = time.Second
)

// scratch is the directory of a lab.
func scratch(t *testing.T, name string) string {
	dir, err := os.MkdirTemp("", "ka") // the path must be short, because it has sockets
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() && *keep != "" {
			exec.Command("cp", "-r", dir, filepath.Join(*keep, name)).Run()
		}
		for _, machine := range names {
			syscall.Unmount(filepath.Join(dir, machine, "run"), syscall.MNT_DETACH)
		}
		os.RemoveAll(dir)
	})
	return dir
}

func play(t *testing.T, s site) {
	ours, cluster := systole(t, s, func(p *pair, c *nscluster.Cluster) error { // the import must end with 0
		_, err := c.Crm(t.Context(), c.Nodes[0], "import", "keepalived", "a="+p.machines[0].file("keepalived.conf"), "b="+p.machines[1].file("keepalived.conf"), "--load")
		return err
	})
	theirs := original(t, s, cluster.Lab)
	timing, err := lease.Derive(*detect)
	must(t, err)
	var sums [2]time.Duration
	steps := s.draw(*seed, *count)
	for n, step := range steps {
		seen := both(t, step, theirs, ours)
		t.Logf("%2d %-45s keepalived %5.2fs  Systole %5.2fs  %s", n+1, step, seen[0].took.Seconds(), seen[1].took.Seconds(), owners(seen[0].holdings))
		endsSplit := step.part == "eth1" && s.stranded(steps[:n], step.machine)
		if endsSplit {
			seen[1].dropReminders(seen[0])
		}
		if diff := seen[0].diff(seen[1]); diff != "" {
			for _, m := range ours.machines {
				status, _ := cluster.Crm(t.Context(), m.Node, "status")
				t.Log(status)
			}
			t.Fatalf("-keepalived +Systole:\n%s", diff)
		}
		if endsSplit {
			seen[1].took = max(0, seen[1].took-timing.NoProgressTimeout) // a documented difference
		}
		if seen[1].took > seen[0].took+chance {
			t.Log(slowStep)
			if *alone {
				t.Fail()
			}
		}
		if s.delay > 0 && seen[0].took > s.delay && seen[1].took < s.delay && slices.Contains(seen[0].notified["b WEB"], "backup") && owners(seen[0].holdings) == "a" {
			t.Errorf("Systole did not wait for preempt_delay")
		}
		sums[0], sums[1] = sums[0]+seen[0].took, sums[1]+seen[1].took
	}
	t.Logf("%s: %d steps; addresses were on their way for %.1fs with keepalived, %.1fs with Systole", s.name, len(steps), sums[0].Seconds(), sums[1].Seconds())
	if sums[1] > sums[0] {
		t.Error("Systole was slower in all")
	}
}

// systole forms a cluster, has it configured, and leaves both machines off as after an orderly shutdown.
func systole(t *testing.T, s site, configure func(*pair, *nscluster.Cluster) error) (*pair, *nscluster.Cluster) {
	ctx := t.Context()
	p := &pair{}
	c, err := nscluster.Start(ctx, nscluster.Options{Dir: scratch(t, s.name), Bin: nscluster.Bin(), Nodes: 2, DetectWithin: *detect, Crowded: true, Booted: func(n *netlab.Node) error { return p.prepare(n) }})
	must(t, err)
	t.Cleanup(c.Lab.Close)
	must(t, c.AwaitOnline(ctx))
	p, err = newPair("Systole", s)
	must(t, err)
	p.boot = c.Boot
	p.end = func(n *netlab.Node) error { return terminate(ctx, n, "systoled") }
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, p.install(0, a))
	must(t, p.install(1, b))
	must(t, c.ShutDown(ctx, b))
	must(t, c.AwaitPair(ctx, a, "alone"))
	must(t, configure(p, c)) // a has neither the scripts nor the devices before it boots again
	must(t, c.ShutDown(ctx, a))
	return p, c
}

// original is the pair with keepalived; its machines are off.
func original(t *testing.T, s site, lab *netlab.Lab) *pair {
	p, err := newPair("keepalived", s)
	must(t, err)
	for i, name := range names {
		n, err := lab.Add("k"+name, 11+i)
		must(t, err)
		must(t, p.install(i, n))
	}
	p.boot = func(n *netlab.Node) (err error) {
		if err = n.Boot(); err == nil {
			err = p.prepare(n)
		}
		if err == nil {
			_, err = n.Spawn(nil, "keepalived.log", "keepalived", "--dont-fork", "--vrrp", "--log-console", "--no-syslog", "--use-file", siteDir+"/keepalived.conf")
		}
		return err
	}
	p.end = func(n *netlab.Node) error { return terminate(t.Context(), n, "keepalived") }
	return p
}

// terminate ends a program in good order, and lets its last scripts begin.
func terminate(ctx context.Context, n *netlab.Node, program string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if _, err := n.KillAll(program, syscall.SIGTERM); err != nil {
		return err
	}
	defer time.Sleep(time.Second)
	return n.AwaitExit(ctx, program)
}

// outcome is what a step has done to a pair.
type outcome struct {
	holdings []string
	notified map[string][]string
	took     time.Duration // until the last change of the holdings
}

func (o outcome) same(other outcome) bool {
	return slices.Equal(o.holdings, other.holdings) && maps.EqualFunc(o.notified, other.notified, slices.Equal)
}

func (o outcome) diff(other outcome) string {
	return cmp.Diff(o.holdings, other.holdings) + cmp.Diff(o.notified, other.notified)
}

// dropReminders allows for a documented difference: after a split, the master runs its programs once more.
func (o outcome) dropReminders(theirs outcome) {
	for name, calls := range o.notified {
		last := len(calls) - 1
		if last != len(theirs.notified[name]) || !strings.Contains(strings.ToLower(calls[last]), "master") {
			continue
		}
		if o.notified[name] = calls[:last]; last == 0 {
			delete(o.notified, name)
		}
	}
}

// both gives a step to the pairs, and watches them until they are at rest and agree, or waitTimeout ends.
func both(t *testing.T, s step, pairs ...*pair) (seen [2]outcome) {
	var began [2]time.Time
	changed := time.Now()
	sample := func() {
		for i, p := range pairs {
			now := outcome{holdings: p.holdings(), notified: p.notifyCalls(), took: seen[i].took}
			if !slices.Equal(now.holdings, seen[i].holdings) && !began[i].IsZero() {
				now.took = time.Since(began[i])
			}
			if !now.same(seen[i]) {
				changed = time.Now()
			}
			seen[i] = now
		}
	}
	for _, p := range pairs {
		p.forget()
	}
	sample()
	for i, p := range pairs {
		began[i] = time.Now()
		done := make(chan error, 1)
		if s.condition == shutDown { // it takes its time, and the address moves meanwhile
			go func() { done <- p.end(p.machines[s.machine].Node) }()
			for ; len(done) == 0; time.Sleep(glance) {
				sample()
			}
			must(t, <-done)
		}
		must(t, p.do(s))
	}
	for changed = time.Now(); time.Since(began[1]) < waitTimeout; time.Sleep(glance) {
		if sample(); time.Since(changed) > quiet+pairs[0].site.delay && seen[0].same(seen[1]) {
			break
		}
	}
	return seen
}

// owners names the machines that have addresses.
func owners(holdings []string) string {
	var have []string
	for _, h := range holdings {
		have = append(have, h[:1])
	}
	return strings.Join(slices.Compact(have), " ")
}
