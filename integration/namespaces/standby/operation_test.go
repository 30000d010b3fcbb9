package standby

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// spawn starts a crm command on a node, and returns its pid.
func (p pair) spawn(node, command string) int {
	n := p.Node(node)
	pid, err := n.Spawn(nscluster.Env(nscluster.Bin(), n.Dir), "command.log", strings.Fields(nscluster.Bin()+"/crm "+command)...)
	p.must(err)
	return pid
}

// awaitRest waits until no operation runs, and none has left a pin.
func (p pair) awaitRest() {
	p.Helper()
	isAtRest := func() bool {
		doc := p.cib()
		return !strings.Contains(doc, "#operation") && !strings.Contains(doc, "systole-drill-pin")
	}
	if !waittest.Within(90*time.Second, time.Second, isAtRest) {
		p.Fatalf("an operation or its pins remain:\n%s", p.cib())
	}
}

// The firewall on b shuts the clients out, which is certain only after the move. The command runs on b.
func TestInterruptedMoveIsStillUndone(t *testing.T) {
	p := beginSite(t)
	p.sh("b", closedPort)
	signal := func(s syscall.Signal) func(int) { return func(pid int) { p.must(p.Node("b").Signal(pid, s)) } }
	for name, interrupt := range map[string]func(pid int){
		"the command is killed":  signal(syscall.SIGKILL),
		"Ctrl-C":                 signal(syscall.SIGINT),
		"the terminal is lost":   signal(syscall.SIGHUP),
		"the daemon is reloaded": func(int) { p.must(p.Reload(t.Context(), p.Node("b"))) },
	} {
		t.Log(name)
		pid := p.spawn("b", "-w node standby a")
		p.within(time.Minute, "a", "status", "Running: crm node standby on b", "see that the services work")
		interrupt(pid)
		p.awaitRest()
		p.servedBy("a")
		p.hasNoTraces()
	}
}

func TestMoveThatDiesLeavesNoRecord(t *testing.T) {
	p := beginSite(t)
	p.sh("b", closedPort)
	pid := p.spawn("b", "-w node standby a")
	p.within(time.Minute, "a", "status", "see that the services work")
	p.sh("b", fmt.Sprintf("kill -KILL $(cat /proc/%d/task/*/children)", pid))
	p.says("a", "-w node online a") // which is no operation
	p.says("a", "-w resource move "+nscluster.Group+" a", "waiting for crm node standby on b", "will run on a")
	p.servedBy("a")
	p.awaitRest()
}

func TestMoveWaitsForADrill(t *testing.T) {
	p := drilled(t, 2, "location first vip 50: a\nrsc_defaults resource-stickiness=100\n")
	p.halfway("a")
	p.says("b", "-w node standby a", "waiting for crm cluster drill on a")
	p.says("a", "status", "Last drill:   passed")
	p.says("a", "resource locate vip", "on: b")

	p.says("a", "-w node online a")
	p.within(time.Minute, "a", "health", "OK")
	p.spawn("a", "cluster drill --yes")
	p.within(time.Minute, "a", "status", "Running: crm cluster drill on a")
	if out := p.says("b", "node standby a --force"); strings.Contains(out, "waiting") {
		t.Error("--force has waited")
	}
	p.awaitRest()
}
