package fencing

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/operation"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file interrupts each operation at each of its steps. It knows no step: it learns them from the record of an undisturbed run.

// work is an operation. Its fields are scripts for the machine a, which serves at first.
type work struct {
	name string
	// isTemplate is true if nginx runs on both machines by itself. Otherwise the cluster runs it, beside the address.
	isTemplate bool
	prepare    string // before the first run
	ready      string // succeeds if the command may begin
	command    string
	status     int    // the exit status of the command
	result     string // succeeds if the operation has reached its end
	reset      string // takes the result back
	// abandoned is what the owner must do after the operation has died, besides repeating it.
	abandoned string
	// isOnlyKilled is true if another row has the same job, so that only the loss of the command is of interest.
	isOnlyKilled bool
}

const (
	template   = "crm template vip --yes "
	apply      = template + "--apply address=10.77.0.100 service=none check=/ tiebreaker=none"
	remove     = template + "--remove"
	served     = `curl -sf -m 2 --noproxy '*' http://10.77.0.100/`
	servedByA  = `test "$(` + served + `)" = a`
	servedByB  = `test "$(` + served + `)" = b`
	comeBack   = "crm -w node online a; crm -w -F resource move web a; crm -w resource clear web"
	notStandby = "! crm node show a | grep standby=on"
	// closedPort shuts the clients out, which is certain only after a move.
	closedPort = "nft 'table inet wall { chain in { type filter hook input priority 0; iif != lo tcp dport 80 drop; }; }'"
)

var works = []work{
	{name: "checked-move", command: "crm -w resource move web b", result: servedByB, reset: comeBack},
	{name: "sound-standby", command: "crm -w node standby a", result: servedByB, reset: comeBack},
	{name: "undone-standby", command: "crm -w node standby a", status: 113, result: servedByA + " && " + notStandby,
		reset: "crm -w resource cleanup", abandoned: comeBack},
	{name: "scripted-standby", command: "crm -w -f $SCRIPT", prepare: "echo node standby a >$SCRIPT", status: 113,
		result: servedByA + " && " + notStandby, reset: "crm -w resource cleanup", isOnlyKilled: true},
	{name: "drill", command: "crm cluster drill --yes", result: "crm status | grep 'Last drill: *passed'", reset: comeBack,
		ready: "crm health --check || crm health | grep -i 'last drill'"},
	{name: "template-apply", isTemplate: true, command: apply, result: template + "--check && " + served, reset: remove},
	{name: "template-update", isTemplate: true, prepare: apply, command: template + "--update check=tcp",
		result: template + "--check check=tcp && " + served, reset: template + "--update check=/"},
	{name: "template-remove", isTemplate: true, prepare: apply, command: remove,
		result: "! crm configure show | grep 10.77.0.100 && " + remove + " | grep 'nothing to remove'", reset: apply},
	{name: "fencing-setup", command: "crm cluster fencing setup redfish --yes --password-file $PASSWORD ip=" + host + " $DEVICE",
		result: "crm configure show | grep stonith-enabled=true && crm resource secret get fence-b password -C && " + served,
		reset: "crm -w configure property stonith-enabled=false; crm -w resource stop fence-a fence-b\n" +
			"for id in fence-a fence-b; do crm resource secret delete $id password; crm configure delete $id; done"},
}

// fault happens to the command with a pid on a.
type fault struct {
	name   string
	happen func(p *pair, pid int)
	// isOutlasted is true if the operation must reach its end by itself.
	isOutlasted bool
}

var faults = []fault{
	{"kill-the-command", func(p *pair, pid int) { p.try("a", fmt.Sprint("kill -KILL ", pid)) }, true}, // it may have just ended
	{"reload-the-daemon", func(p *pair, _ int) { p.must(p.Reload(p.Context(), p.Node("a"))) }, true},
	{"reload-the-peer", func(p *pair, _ int) { p.must(p.Reload(p.Context(), p.Node("b"))) }, true},
	{"kill-the-job", func(p *pair, pid int) {
		p.try("a", fmt.Sprintf("kill -KILL $(cat /proc/%d/task/*/children) %[1]d", pid))
	}, false},
	{"cut-the-power", func(p *pair, _ int) { p.reboot("a") }, false},
	{"cut-the-peer", func(p *pair, _ int) { p.reboot("b") }, false},
}

func TestInterruptedOperations(t *testing.T) {
	skipUnlessRoot(t)
	for _, w := range works {
		for i, f := range faults {
			if w.isOnlyKilled && i > 0 {
				break
			}
			t.Run(w.name+","+f.name, func(t *testing.T) {
				if nscluster.RanApart(t) {
					return
				}
				r := beginRuns(t, w)
				steps := r.undisturbed()
				for i := range steps {
					r.says("a", r.variables+w.reset)
					r.interrupted(f, steps[i:])
				}
			})
		}
	}
}

func skipUnlessRoot(t *testing.T) {
	skipUnlessLong(t)
	if _, err := os.Stat("/usr/sbin/nginx"); err != nil {
		t.Skip(err)
	}
	if err := os.Chown(t.TempDir(), 1, 1); err != nil {
		t.Skipf("each machine has a copy of the system, so the test needs root: %v", err)
	}
}

// runs is a pair on which one operation runs again and again.
type runs struct {
	*pair
	work
	variables string // the beginning of each script
}

// lastingFiles gives a machine its own /etc and /var, which outlast a power cut.
const lastingFiles = `for dir in etc var; do
	mkdir -p $dir $dir.work; mount -t overlay -o lowerdir=/$dir,upperdir=$PWD/$dir,workdir=$PWD/$dir.work $dir /$dir
done
`

func beginRuns(t *testing.T, w work) runs {
	web := nscluster.FindWeb(t.Context())
	p := beginWith(t, web, func(p *pair, n *netlab.Node) error {
		script := "cd " + n.Dir + "\n" + lastingFiles
		if n.Name == "b" && w.status != 0 && p.Cluster != nil {
			script += closedPort
		}
		_, err := n.Run(t.Context(), nscluster.Env(nscluster.Bin(), n.Dir), "sh", "-ec", script)
		if err == nil && w.isTemplate {
			err = web.Serve(n)
		}
		return err
	})
	r := runs{p, w, fmt.Sprintf("SCRIPT=%s/script PASSWORD=%s DEVICE='%s'\n", p.dir, p.file("password", password), p.redfish())}
	if !w.isTemplate {
		p.must(p.Configure(t.Context(), p.GroupText()+"location first web 50: a\n"))
		p.until("a", "crm health --check")
	}
	if w.status != 0 {
		p.says("b", closedPort)
	}
	p.says("a", r.variables+w.prepare)
	return r
}

func (p *pair) reboot(node string) {
	p.switchTo(node, false)
	p.switchTo(node, true)
	ctx, cancel := context.WithTimeout(p.Context(), waitTimeout)
	defer cancel()
	p.must(p.AwaitOnline(ctx))
}

// watchSteps calls see with the step in a's record, after each change of the CIB. It returns when see returns false, or ctx is done.
func (p *pair) watchSteps(ctx context.Context, see func(step string) bool) {
	client := api.NewClient(p.Socket(p.Node("a")))
	defer client.Close()
	for _, err := range client.Watch(ctx, 0) {
		var reply api.CIBReply
		var doc *cib.CIB
		if err == nil {
			reply, err = client.CIB(ctx, true)
		}
		if err == nil {
			doc, err = cib.ParseCIB([]byte(reply.XML))
		}
		if err != nil {
			if ctx.Err() == nil {
				p.Error(err)
			}
			return
		}
		for _, record := range operation.Running(doc.Root()) {
			if record.Node == "a" && !see(record.Step) {
				return
			}
		}
	}
}

// undisturbed runs the command, and returns the steps that the record has shown.
func (r runs) undisturbed() (steps []string) {
	ctx, stop := context.WithCancel(r.Context())
	go func() {
		defer stop()
		r.complete()
	}()
	r.watchSteps(ctx, func(step string) bool {
		if step != "" && !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
		return true
	})
	if r.Logf("the steps are %q", steps); steps == nil || r.Failed() {
		r.Fatal("the undisturbed run has failed, or has shown no step")
	}
	r.says("a", r.result)
	return steps
}

// complete runs the command to its end.
func (r runs) complete() {
	output, err := r.try("a", r.variables+r.command)
	status := 0
	if failed, isExit := errors.AsType[*netlab.ExitError](err); isExit {
		status, output, err = failed.Code, err.Error(), nil
	}
	if r.Logf("a# %s\n%s", r.command, output); err != nil || status != r.status {
		r.Errorf("status %d, want %d; %v", status, r.status, err)
	}
}

// interrupted runs the command, and lets a fault happen at the first of the steps. If that one is too short to be seen, the next one counts.
func (r runs) interrupted(f fault, steps []string) {
	r.until("a", r.ready)
	a, log := r.Node("a"), filepath.Join(r.Node("a").Dir, "command.log")
	r.must(os.RemoveAll(log))
	pid, err := a.Spawn(nscluster.Env(nscluster.Bin(), a.Dir), filepath.Base(log), "sh", "-c", r.variables+"exec "+r.command)
	r.must(err)
	ctx, stop := context.WithTimeout(r.Context(), waitTimeout)
	defer stop()
	hasEnded := fmt.Sprintf("! grep -s . /proc/%d/cmdline", pid)
	go func(a *netlab.Node) {
		if _, err := a.Run(ctx, nil, "sh", "-c", "until "+hasEnded+"; do sleep 1; done"); err == nil {
			stop()
		}
	}(new(*a)) // a power cut changes the node
	at := "its end"
	r.watchSteps(ctx, func(step string) bool {
		if slices.Contains(steps, step) {
			at = step
		}
		return at != step
	})
	stop()
	f.happen(r.pair, pid)
	r.Logf("FAULT %s, aimed at %q, at %q", f.name, steps[0], at)
	r.awaitRest()
	output, _ := os.ReadFile(log)
	r.Logf("the command has said:\n%s", output)

	if !f.isOutlasted {
		r.says("a", r.abandoned)
		if !r.isTemplate || r.prepare == apply && r.command != remove { // the site is there both before and afterwards
			r.until("a", served)
		}
		r.until("a", r.ready)
		if r.complete(); r.Failed() {
			r.FailNow()
		}
		r.awaitRest()
	}
	r.until("a", r.result)
}

// awaitRest waits until no operation runs, and none has left a pin.
func (p *pair) awaitRest() {
	p.Helper()
	p.until("a", `cib=$(crm tool cibadmin --query); ! echo "$cib" | grep -e '#operation' -e systole-drill-pin`)
}

// The table shows that each operation has a record. Here each one waits for a record, but a failover, a confirmation and --force do not.
func TestOperationsTakeTurns(t *testing.T) {
	skipUnlessRoot(t)
	r := beginRuns(t, work{})
	r.must(r.Configure(t.Context(), nscluster.TakeAddresses+"primitive job ocf:systole:Dummy\nlocation here job 500: a\n"))
	r.until("a", "crm health")
	start := func(command string) string { return r.variables + command + " >/run/output 2>&1 & echo $! >/run/pid" }
	const isHeld = "crm status | grep 'Running: crm cluster fencing on b'"
	r.says("b", "mkfifo /run/slow\n"+start("crm cluster fencing setup redfish --yes --password-file /run/slow")) // it never gets its password
	r.until("a", isHeld)
	r.says("a", "crm cluster drill --yes >/run/drill 2>&1 & echo $! >/run/drill.pid") // it does not say at once that it waits
	for _, w := range works {
		if w.name == "drill" {
			continue
		}
		r.says("a", r.variables+"echo node standby a >$SCRIPT\n"+start(w.command))
		r.until("a", "grep -i 'wait.* crm cluster fencing on b' /run/output")
		r.says("a", "kill $(cat /run/pid)")
	}
	r.says("a", "kill $(cat /run/drill.pid); ! crm history events | grep 'started on b'")
	r.says("a", "crm -w node standby a --force; "+servedByB+"; "+comeBack+"; "+servedByA)
	r.switchTo("a", false)
	r.until("b", "ip address | grep 10.77.0.100")
	r.says("b", "stonith_admin --confirm a")
	r.until("b", servedByB+" && crm resource locate job | grep 'on: b'")
	r.says("b", isHeld)
}

// The job of a command in the interactive shell can prompt, and holds nobody up meanwhile.
func TestPromptsOfAJob(t *testing.T) {
	p := begin(t)
	p.says("a", "mkfifo /run/keys; TERM=vt100 script -qfc 'stty cols 200; crm' /run/screen <>/run/keys >/dev/null 2>&1 &")
	for _, turn := range [][2]string{
		{"crm(live)#", "cluster fencing setup redfish ip=" + host + " " + p.redfish()},
		{"Password of", password},
		{"(y/n)?", "no"},
		{"nothing was changed", "status"},
		{"Node List", "quit"},
	} {
		p.until("a", "grep -F '"+turn[0]+"' /run/screen")
		p.says("b", "! crm status | grep Running:")
		p.says("a", "printf '%s\\r' '"+turn[1]+"' >/run/keys")
	}
	if screen := p.says("a", "cat /run/screen", "(y/n)? no"); strings.Contains(screen, password) {
		t.Error("the password was echoed")
	}
}
