package systemd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
	releases "systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) {
	if order := os.Getenv(holderVariable); order != "" {
		os.Exit(holderMain(order))
	}
	if lab.Root("service") != "" {
		// They must be built outside the lab. The test that needs one reports a failure.
		_, _ = releases.Released(releases.Release120)
		_, _ = releases.Released(releases.Release140)
		_, _ = releases.Released(releases.LastRelease)
	}
	for _, commit := range strings.Fields(os.Getenv(saveVariable)) {
		_, _ = releases.Released(commit)
	}
	if !benchmarking() {
		lab.Main(m)
	}
	code, inside := netlab.Enter(false) // the benchmark needs none of the lab's kernels
	if inside {
		code = m.Run()
	}
	os.Exit(code)
}

// waitTimeout bounds each command and each wait. Most take a second.
const waitTimeout = 2 * time.Minute

// material returns the directory of the Debian and the file of the package to test.
func material(t *testing.T) (debian, deb string) {
	t.Helper()
	debian, deb = os.Getenv("SYSTOLE_ROOT"), os.Getenv("SYSTOLE_PACKAGE")
	if debian == "" {
		t.Skip("machines with systemd are a suite of the lab: make lab RUN=systemd")
	}
	if why := lab.Missing(); why != "" {
		t.Fatal(why)
	}
	return debian, deb
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell is a machine on which scripts run.
type shell interface {
	Shell(ctx context.Context, script string) (string, error)
}

func try(t *testing.T, on shell, script string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	out, err := on.Shell(ctx, "set -e\n"+script)
	return strings.TrimSpace(out), err
}

// run ends the test if a script fails.
func run(t *testing.T, on shell, script string) string {
	t.Helper()
	out, err := try(t, on, script)
	if err != nil {
		t.Fatalf("%v\nin: %s", err, script)
	}
	return out
}

// await ends the test unless holds comes to return nil.
func await(t *testing.T, what string, holds func() error) {
	t.Helper()
	if err := waittest.Succeeds(waitTimeout, 100*time.Millisecond, holds); err != nil {
		t.Fatalf("%s: not within %v: %v", what, waitTimeout, err)
	}
}

// until runs a script until it succeeds.
func until(t *testing.T, on shell, script string) {
	t.Helper()
	await(t, script, func() error { _, err := try(t, on, script); return err })
}

// site is the cluster of docs/start.md or the README, with a client that asks for its page all the time.
type site struct {
	machines []*machine
	bmcs     []*bmc
	deb      string
	client   *netlab.Client
	wire     *netlab.Wire
	judge    *lab.Judge
}

var (
	vip = netip.MustParseAddr("10.77.0.10")
	// ourNetwork puts addresses of the lab in the place of the page's. It also names a cipher: the simulated BMC does
	// not answer ipmitool's question for them, which would cost each call 14 s.
	ourNetwork = strings.NewReplacer("192.0.2.20", "10.77.0.10", "192.0.2.", "10.77.0.", "lanplus=1", "lanplus=1 cipher=3")
)

// slowMachines is on no page: these machines share their processors, and boot while the others work.
const slowMachines = "echo 'detect-within = 2s' >> /etc/systole/systole.conf"

// failover is the longest expected outage after a power cut, with that detect-within.
const failover = 3 * time.Second

// newNetwork makes a network without machines, in a directory in memory, and a control group for them.
func newNetwork(t *testing.T) (network *netlab.Lab, cgroups string) {
	for program, pkg := range map[string]string{"systemd-nspawn": "systemd-container", "ipmi_sim": "openipmi", "curl": "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%s is missing: install the package %s", program, pkg)
		}
	}
	dir := t.TempDir()
	must(t, syscall.Mount("disks", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	cgroups, err := releases.MountCgroups(filepath.Join(dir, "cgroup"))
	must(t, err)
	network, err = netlab.New(dir)
	must(t, err)
	t.Cleanup(func() {
		network.Close()
		must(t, releases.RemoveCgroups(cgroups))
	})
	return network, cgroups
}

// newSite boots machines that have nothing of Systole yet.
func newSite(t *testing.T, names ...string) *site {
	debian, deb := material(t)
	network, cgroups := newNetwork(t)
	s := &site{deb: deb, judge: lab.NewJudge(t, len(names)), client: netlab.NewClient(netip.AddrPortFrom(vip, 80))}
	t.Cleanup(func() { s.close(t) })
	for i, name := range names {
		node, err := network.Add(name, i+1)
		must(t, err)
		m, err := newMachine(node, debian, cgroups)
		must(t, err)
		s.machines = append(s.machines, m)
		s.bmcs = append(s.bmcs, startBMC(t, m, fmt.Sprint("10.77.0.10", i+1)))
		must(t, m.write("/etc/hosts", "127.0.0.1 localhost\n10.77.0.11 a\n10.77.0.12 b\n10.77.0.13 c\n"))
		must(t, m.write("/etc/resolv.conf", ""))
		// The page names its machine. Behind a link, that does not make the document roots differ.
		must(t, m.write("/var/lib/page.html", name))
		must(t, os.MkdirAll(m.root+"/var/www/html", 0o755))
		must(t, os.RemoveAll(m.root+"/var/www/html/index.html"))
		must(t, os.Symlink("../../lib/page.html", m.root+"/var/www/html/index.html"))
		must(t, m.write("/etc/apt/apt.conf.d/offline", `APT::Install-Recommends "false";`))
		if _, err := os.Stat(m.root + "/usr/sbin/apache2"); err == nil {
			must(t, exec.Command("systemctl", "--root", m.root, "disable", "apache2", "mariadb", "mariadb.socket").Run())
		}
		must(t, exec.Command("install", "-D", "-t", filepath.Join(m.root, "root/build"), deb).Run())
		must(t, m.switchOn())
	}
	s.wire = network.NewWire(vip)
	for _, m := range s.machines {
		until(t, m, "systemctl is-active multi-user.target")
	}
	return s
}

// close switches the machines off, and keeps their journals if the test has failed.
func (s *site) close(t *testing.T) {
	for _, m := range s.machines {
		m.switchOff()
		if t.Failed() {
			name := filepath.Join(os.Getenv("SYSTOLE_LAB_DIR"), t.Name(), m.name+".journal")
			t.Log("journal: ", name, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, m.journal(), 0o644)))
		}
	}
}

// follow types the commands of docs/start.md.
func (s *site) follow(t *testing.T) {
	page, err := os.ReadFile("../../../docs/start.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := func(heading string) []string {
		list, err := labcluster.Steps(ourNetwork.Replace(string(page)), heading)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	a := s.machines[0]

	_, install, _ := strings.Cut(blocks("Install")[0], "\n") // after "make package"
	s.everywhere(t, "cd /root\n"+install)
	s.everywhere(t, slowMachines)

	form := blocks("Form the cluster")
	output := run(t, a, form[0])
	for _, m := range s.machines[1:] {
		run(t, m, fmt.Sprintf("exec <<< '%s'\n%s", labcluster.Token(output), form[1]))
		output = run(t, a, "crm cluster token")
	}
	until(t, a, fmt.Sprintf("[ $(%s | grep -c 'online$') = 3 ]", strings.TrimSpace(form[2])))

	fence := blocks("Fencing without a template")[1:] // the first block does without fencing
	for _, m := range s.machines {
		run(t, a, fmt.Sprintf("exec <<< %s\n%s", bmcPassword, strings.ReplaceAll(fence[0], "fence-a", "fence-"+m.name)))
	}
	run(t, a, fence[1])
	run(t, a, blocks("Add a third machine")[0])

	s.everywhere(t, "systemctl disable --now nginx")
	if output := run(t, a, blocks("A service without a template")[0]); strings.Contains(output, "WARNING") {
		t.Errorf("the page's configuration gets a warning:\n%s", output)
	}
	s.watch(t)
}

// watch starts the client, and checks the address on the wire until the test ends.
func (s *site) watch(t *testing.T) {
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() { s.client.Run(t.Context()) })
	watching.Go(func() {
		if err := s.wire.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	s.whole(t)
}

// everywhere runs a script on all machines at the same time.
func (s *site) everywhere(t *testing.T, script string) {
	t.Helper()
	errs := make([]error, len(s.machines))
	var all sync.WaitGroup
	for i, m := range s.machines {
		all.Go(func() { _, errs[i] = try(t, m, script) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// serving waits for a page from any machine except those given, and returns its machine.
func (s *site) serving(t *testing.T, except ...*machine) *machine {
	t.Helper()
	var found *machine
	since := time.Now()
	await(t, "a page", func() error {
		last, _ := s.client.Last()
		for _, m := range s.machines {
			if last.Body == m.name && last.Sent.After(since) && !slices.Contains(except, m) {
				found = m
				return nil
			}
		}
		return fmt.Errorf("the last one came from %q at %v", last.Body, last.At)
	})
	return found
}

// whole waits until all nodes are online and the cluster has nothing left to do, and returns the active machine.
func (s *site) whole(t *testing.T) *machine {
	t.Helper()
	all := "a b c"[:2*len(s.machines)-1]
	for _, m := range s.machines {
		until(t, m, "systemctl is-active systoled; crm_mon -1 | tee /dev/stderr | grep -c 'Online: . "+all+" .'")
		if len(s.machines) == 2 {
			until(t, m, "crm status | tee /dev/stderr | grep -c 'Pair: together'")
		}
	}
	run(t, s.machines[0], "crm_resource --wait --timeout 100")
	return s.serving(t)
}

// fenced counts the power cuts that the cluster has asked for.
func (s *site) fenced() (n int32) {
	for _, b := range s.bmcs {
		n += b.cuts.Load()
	}
	return n
}

// play runs a story that begins and ends with a whole cluster, and returns the longest time without a page. Nobody may be
// fenced, and no operation may fail. If a story fails, the test ends.
func (s *site) play(t *testing.T, name string, story func(t *testing.T, active *machine)) (outage time.Duration) {
	t.Helper()
	ok := s.judge.Act(t, name, func(t *testing.T) {
		active, fenced, began := s.serving(t), s.fenced(), time.Now()
		story(t, active)
		s.whole(t)
		outage = s.client.Outage(began)
		t.Logf("%s: clients waited %.2f s", t.Name(), outage.Seconds())
		status := run(t, s.machines[0], "crm_mon -1 --failcounts")
		if s.fenced() != fenced {
			s.judge.Missed(began, "a machine was fenced:\n%s", status)
		}
		if strings.Contains(status, "Failed") || strings.Contains(status, "fail-count") {
			t.Errorf("something has failed:\n%s", status)
		}
		for _, v := range s.wire.Violations() {
			lab.Broken(t, v)
		}
	})
	if !ok {
		t.FailNow()
	}
	return outage
}
