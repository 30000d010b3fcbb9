package standby

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

const stack = `primitive disk ocf:systole:Stateful op monitor interval=2s role=Promoted op monitor interval=3s role=Unpromoted
clone disks disk meta promotable=true
primitive web ocf:systole:Dummy op monitor interval=1s
group site web vip
colocation with inf: site disks:Promoted
order after Mandatory: disks:promote site:start
location first disks role=Promoted 5000: a
location second disks role=Promoted 200: b
`

// drilled is a cluster without a fence device, whose address is on a.
func drilled(t *testing.T, nodes int, text string) pair {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	p := pair{T: t}
	dir, err := os.MkdirTemp("/tmp", "d")
	p.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	p.Cluster, err = nscluster.Start(t.Context(),
		nscluster.Options{Dir: dir, Bin: nscluster.Bin(), Nodes: nodes, DetectWithin: 3 * time.Second, Web: nscluster.FindWeb(t.Context()), Crowded: true})
	if p.Cluster != nil {
		t.Cleanup(p.Lab.Close)
	}
	p.must(err)
	t.Cleanup(func() { // the output of the last drill that each node has started in the background
		logs, _ := filepath.Glob(filepath.Join(dir, "*", "drill.log"))
		for _, path := range logs {
			text, _ := os.ReadFile(path)
			t.Logf("%s:\n%s", path, text)
		}
	})
	p.must(p.AwaitOnline(t.Context()))
	p.must(p.Configure(t.Context(), p.AddressText()+"\n"+text))
	p.within(time.Minute, "a", "resource locate vip", "on: a")
	p.within(time.Minute, "a", "health", "OK")
	return p
}

// halfway starts a drill on a node, and returns the command's pid once the address is on b.
func (p pair) halfway(node string) int {
	p.within(time.Minute, "a", "resource locate vip", "on: a")
	p.within(time.Minute, node, "health", "OK")
	pid, err := p.Node(node).Spawn(nscluster.Env(nscluster.Bin(), p.Node(node).Dir), "drill.log", nscluster.Bin()+"/crm", "cluster", "drill", "--yes")
	p.must(err)
	p.within(time.Minute, "a", "resource locate vip", "on: b")
	return pid
}

func (p pair) endsAs(state string) {
	p.Helper()
	p.within(time.Minute, "a", "status", "Last drill:   "+state)
	p.within(time.Minute, "a", "resource locate vip", "on: a")
	if strings.Contains(p.cib(), `<rsc_location id="systole-drill`) {
		p.Fatal("a constraint is left")
	}
}

func TestDrillOfThree(t *testing.T) {
	p := drilled(t, 3, stack+"primitive mail ocf:systole:Dummy\nlocation third mail inf: c\n")
	p.says("a", "cluster drill", "Move disks, site to b", "add --yes")
	p.says("a", "cluster drill --yes --fence", "leave out --fence")
	p.says("b", "cluster drill --yes", "Move mail back to c (interruption: mail ", "The drill passed")
	p.endsAs("passed")

	pid := p.halfway("c")
	p.within(time.Minute, "a", "health", "OK") // locate names b while the start is still running
	p.says("a", "cluster drill --yes", "another drill is running on c")
	p.must(p.Node("c").Signal(pid, syscall.SIGINT))
	p.endsAs("interrupted")

	p.must(p.Node("c").Signal(p.halfway("c"), syscall.SIGKILL))
	p.endsAs("passed")

	p.halfway("c")
	p.Node("c").PowerCut()
	p.endsAs("interrupted")
	p.says("a", "cluster drill --yes", "the cluster is not ready")
}

func TestDrillWithManualFailover(t *testing.T) {
	p := drilled(t, 2, stack)
	p.says("a", "cluster drill --yes", "The drill passed")

	p.halfway("a")
	p.must(p.Reload(t.Context(), p.Node("a")))
	p.endsAs("passed")

	p.says("a", "-w resource param web set fail_start_on b")
	p.says("a", "cluster drill --yes", "the start of web failed on b", "site runs on a")
	p.endsAs("failed")
}

// With on-fail=stop, the failure on the standby keeps the service from its own node too.
func TestDrillUndoesItsFailure(t *testing.T) {
	p := drilled(t, 2, "primitive web ocf:systole:Dummy params fail_start_on=b op start on-fail=stop\ngroup site vip web\nlocation first site 50: a\n")
	p.says("a", "cluster drill --yes", "the start of web failed on b", "site runs on a")
	p.endsAs("failed")
	p.says("a", "health", "WARNING: The last drill failed", "at risk")
	p.says("a", "configure delete systole-drill")
	p.within(time.Minute, "a", "health", "OK")
}

func TestDrillOfOneService(t *testing.T) {
	p := drilled(t, 2, `primitive mail ocf:systole:Dummy params fail_start_on=b
primitive dns ocf:systole:Dummy
location first vip 50: a
location second mail 50: a
location third dns 50: a
`)
	p.says("a", "cluster drill --yes male", `no service "male"`, "vip, mail, dns")
	p.says("a", "cluster drill --yes", "Move vip back to a (", "the start of mail failed on b")
	p.says("a", "health", "The last drill failed for mail", "crm cluster drill mail", "did not include dns.")
	p.says("a", "cluster drill --yes mail", "the cluster is not ready")
	p.says("a", "cluster drill --yes dns", "1. Move dns to b", "The drill passed: dns")
	p.says("a", "health", "The last drill failed for mail")

	p.says("a", "-w resource param mail delete fail_start_on")
	p.says("a", "-w resource cleanup mail")
	p.says("a", "cluster drill --yes mail", "The drill passed: mail")
	p.within(time.Minute, "a", "health", "OK")
}

func TestKilledDrillStillChecksTheStandby(t *testing.T) {
	p := drilled(t, 2, "location first vip 50: a\nrsc_defaults resource-stickiness=100\n")
	p.must(p.Node("a").Signal(p.halfway("a"), syscall.SIGKILL))
	p.says("a", "tool crm_resource --fail --resource vip --node b")
	p.endsAs("failed")
}

func TestDrillWhoseJobStopsLeavesNothing(t *testing.T) {
	p := drilled(t, 2, "location first vip 500: a\n")
	for _, signal := range []string{"KILL", "STOP"} {
		job := fmt.Sprintf("$(cat /proc/%d/task/*/children)", p.halfway("a"))
		p.sh("a", "kill -"+signal+" "+job)
		p.endsAs("interrupted")
		if signal == "STOP" { // it wakes up, and must not pin again
			p.sh("a", "job="+job+"; kill -CONT $job; while test -e /proc/$job/fd/0; do sleep 0.2; done")
			p.endsAs("interrupted")
		}
		p.awaitRest()
	}
}

// The survivor of a pair cannot change the configuration, so the pin stays until its peer is back.
func TestDrillLosesTheStandby(t *testing.T) {
	p := drilled(t, 2, nscluster.TakeAddresses+"location first vip 500: a\n")
	p.halfway("b")
	p.Node("b").PowerCut()
	p.sh("a", "for i in $(seq 60); do ip address | grep -q 10.77.0.100 && exit; sleep 1; done; exit 1")
	p.must(p.Boot(p.Node("b")))
	p.endsAs("interrupted")
}

func TestInterfaceOfTheStandby(t *testing.T) {
	p := drilled(t, 2, "location first vip 500: a\n")
	for _, node := range []string{"a", "b"} {
		p.sh(node, "ip link add lan up type veth peer name port; ip link set port up")
	}
	p.must(p.Configure(t.Context(), "primitive inner ocf:systole:IPaddr2 params ip=192.0.2.1 nic=lan\ncolocation with inf: inner vip\n"))
	p.within(time.Minute, "a", "resource locate inner", "on: a")
	p.says("a", "health --check", "OK")
	p.sh("b", "ip link set port down")
	p.says("a", "health --check", "b is not ready to take over inner", "lan has no link")
	p.sh("b", "ip link delete lan")
	p.says("a", "health --check", "b is not ready to take over inner")
}
