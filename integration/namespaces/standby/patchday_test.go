package standby

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// patchScript returns the lines of the manual's unattended patch day.
func patchScript(t *testing.T) string {
	script, err := nscluster.PatchDayScript()
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(script, "\n"); lines == 0 || lines > 10 {
		t.Fatalf("the script has %d lines:\n%s", lines, script)
	}
	return script
}

func TestPlayHasTheCommandsOfTheManual(t *testing.T) {
	play, err := os.ReadFile("../../../conf/examples/ansible/patch-day.yml")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`crm( [-\w]+)+`)
	got, want := commands.FindAllString(string(play), -1), commands.FindAllString(patchScript(t), -1)
	if !slices.Equal(got, want) {
		t.Errorf("the play runs %q, and the manual %q", got, want)
	}
}

// beginSite starts a pair on which a runs nginx and its address, and has seen the page work.
func beginSite(t *testing.T) pair {
	if _, err := os.Stat("/usr/sbin/nginx"); err != nil {
		t.Skip(err)
	}
	p := start(t, nscluster.Bin())
	p.must(p.AwaitOnline(t.Context()))
	p.must(p.Configure(t.Context(), p.GroupText()+"location first "+nscluster.Group+" 50: a\n"))
	p.within(time.Minute, "a", "health --check", healthy)
	return p
}

func (p pair) servedBy(node string) {
	p.Helper()
	p.sh("a", fmt.Sprintf(`test "$(curl -sf -m 5 --noproxy '*' http://%s/)" = %s`, nscluster.VIP.Addr(), node))
}

// exitCode runs a crm command, and returns its exit status.
func (p pair) exitCode(node, command string) int {
	_, err := p.Crm(p.Context(), p.Node(node), strings.Fields(command)...)
	p.Logf("%s# crm %s: %v", node, command, err)
	if failed, ok := errors.AsType[*netlab.ExitError](err); ok {
		return failed.Code
	}
	if err != nil {
		p.Error(err)
	}
	return 0
}

// These break a machine. Only the first is certain before a move, and no monitor sees the last.
const (
	badConfiguration = "echo nonsense >>/run/www/nginx.conf"
	badGateway       = "sed -i 's|location / {|& return 502;|' /run/www/nginx.conf"
	closedPort       = "/usr/sbin/nft 'table inet wall { " +
		"chain in { type filter hook input priority 0; iif != lo tcp dport 80 drop; }; }'"
)

// ssh passes a command to the test, and returns the exit status that is the first line of the answer.
const ssh = `#!/bin/sh
machine=$1; shift
printf %s "$*" | curl -s --unix-socket "$LOGINS" --data-binary @- "http://$machine/" |
	{ read status; cat; exit ${status:-255}; }
`

// patchDay runs the manual's script. It stands in for ssh, apt-get and the reboot; upgrade is what the packages do
// to b.
func (p pair) patchDay(upgrade string) (output string, status int) {
	dir := filepath.Dir(p.Node("a").Dir)
	logins, err := net.Listen("unix", filepath.Join(dir, "logins"))
	p.must(err)
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		command, _ := bufio.NewReader(r.Body).ReadString(0)
		n := p.Node(r.Host)
		standIns := "apt-get() { :; }; systemctl() { echo $1ing; }; "
		out, err := n.Run(r.Context(), nscluster.Env(nscluster.Bin(), n.Dir), "bash", "-c", standIns+command)
		status := 0
		if failed, ok := errors.AsType[*netlab.ExitError](err); ok {
			status, out = failed.Code, err.Error()
		} else if strings.Contains(out, "rebooting") {
			status, err = 255, errors.Join(p.ShutDown(p.Context(), n), p.Boot(n)) // the connection breaks
			if err == nil && n.Name == "b" {                                      // each boot writes nginx's files anew
				_, err = n.Run(p.Context(), nil, "sh", "-c", upgrade)
			}
			if err != nil {
				p.Error(err)
			}
		}
		fmt.Fprintf(w, "%d\n%s# %s\n%s\n", status, n.Name, command, out)
	})}
	go server.Serve(logins)
	defer server.Close()
	p.must(os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o755))
	script := exec.CommandContext(p.Context(), "sh", "-c", strings.Replace(patchScript(p.T), "--watch 30s", "--watch 1s", 1))
	script.Env = []string{"PATH=" + dir + ":/usr/bin:/bin", "LOGINS=" + logins.Addr().String()}
	out, _ := script.CombinedOutput()
	p.Logf("%s", out)
	return string(out), script.ProcessState.ExitCode()
}

func TestPatchDay(t *testing.T) {
	for name, row := range map[string]struct {
		upgrade, says, servedBy string
		status, reboots         int
	}{
		"sound":             {"true", healthy, "b", 0, 2},
		"cannot start":      {badConfiguration, "nothing was changed", "a", 107, 1},
		"fails pages":       {badGateway, "the standby of a was undone", "a", 113, 1},
		"shuts clients out": {closedPort, "was undone, because clients are not served", "a", 113, 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := beginSite(t)
			out, status := p.patchDay(row.upgrade)
			if status != row.status || strings.Count(out, "rebooting") != row.reboots || !strings.Contains(out, row.says) {
				t.Errorf("status %d, want %+v", status, row)
			}
			p.servedBy(row.servedBy)
			p.hasNoTraces()
		})
	}
}

// hasNoTraces checks that no node is in standby, and that no move has left its constraint.
func (p pair) hasNoTraces() {
	p.Helper()
	if traces := regexp.MustCompile(`cli-(prefer|ban)|name="standby" value="on"`).FindString(p.cib()); traces != "" {
		p.Errorf("the CIB has %s", traces)
	}
}

func TestFailedStartIsUndone(t *testing.T) {
	p := beginSite(t)
	// Another server takes the port, which the checks can only warn of.
	p.sh("b", "sed s/nginx.pid/other.pid/ /run/www/nginx.conf >/run/other.conf")
	p.sh("b", "/usr/sbin/nginx -c /run/other.conf >/dev/null 2>&1")
	for _, command := range []string{
		"node standby a", "node standby a reboot",
		"resource move " + nscluster.Group + " b PT1H", "resource ban " + nscluster.Group,
	} {
		p.says("a", "-w "+command, "was undone, because "+nscluster.Server+" has failed on b")
		p.servedBy("a")
		p.hasNoTraces()
		p.says("a", "node standby a", "nothing was changed")
		p.says("a", "-w resource cleanup")
	}
	p.says("a", "-w node standby a --force", nscluster.Server+" has failed")
	p.says("a", "node show a", "standby=on")
}

func TestOnlyOneOfTwoJobsSucceeds(t *testing.T) {
	p := beginSite(t)
	for _, jobs := range [][2]string{
		{"node standby a", "node standby b"},
		{"node standby a reboot", "node standby b reboot"},
		{"node standby a", "node standby b reboot"},
		{"resource ban " + nscluster.Group + " a", "node standby b"},
	} {
		var onA, onB int
		var both sync.WaitGroup
		both.Go(func() { onA = p.exitCode("a", jobs[0]) })
		both.Go(func() { onB = p.exitCode("b", jobs[1]) })
		both.Wait()
		if min(onA, onB) != 0 || max(onA, onB) != 107 {
			t.Errorf("%q end with %d and %d", jobs, onA, onB)
		}
		p.says("a", "resource clear "+nscluster.Group)
		p.says("a", "-w node online --all")
		p.hasNoTraces()
	}
}
