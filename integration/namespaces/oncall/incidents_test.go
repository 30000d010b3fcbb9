package oncall

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_LONG") == "" { // do not even build the programs
		os.Exit(m.Run())
	}
	nscluster.Main(m)
}

func TestQuorumIsLost(t *testing.T) {
	s := begin(t, 3, "b", "")
	s.Node("a").PowerCut()
	s.expect("b", wantedReport{summary: "Node a is offline", remedy: "crm history events --node a", status: 1})
	s.Node("c").PowerCut()
	p := wantedReport{summary: "Node b has no quorum", cause: "a and c do not answer. b has stopped everything", remedy: "crm cluster status", status: 2, resource: "www"}
	s.expect("b", p)
	s.must(s.page.Await(s.ctx, `document.querySelector(".events").textContent.includes("no quorum")`)) // although nothing is committed
	if out := s.crm("b", "resource", "status", "www"); !strings.Contains(out, "NOT running") {
		t.Errorf("b shows what it has stopped as running: %s", out)
	}
	s.must(s.Boot(s.Node("c")))
	s.resolved("b", p)
	s.eventually("the history of c", func() string { return s.crm("c", "history", "events") }, "Resolved after", " ! "+p.summary)
}

func TestFencingIsGivenUp(t *testing.T) {
	s := begin(t, 3, "b", `primitive power stonith:fence_dummy params pcmk_host_list="a b c" type=fail power_timeout=1
property stonith-enabled=true stonith-max-attempts=2 stonith-action=off`)
	s.Node("a").PowerCut()
	p := wantedReport{summary: "Node a cannot be fenced", cause: "abandoned after 2 attempts", remedy: "stonith_admin --confirm a", status: 2, resource: "www"}
	s.expect("b", p)
	s.eventually("crm health on c", func() string { return s.crm("c", "health") }, p.cause)
	s.crm("b", "-F", "node", "clearstate", "a")
	s.resolved("b", p)
}

func TestWrongNginxConf(t *testing.T) {
	s := begin(t, 3, "b", "")
	edit := func(from, to string) {
		for _, n := range s.Nodes {
			path := filepath.Join(n.Dir, "www", "nginx.conf")
			text, err := os.ReadFile(path)
			s.must(err)
			s.must(os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o644))
		}
	}
	edit("listen", "lisen")
	s.must(s.KillWeb(s.Node("a")))
	p := wantedReport{summary: "web (www) is down: its start failed on a, b and c", cause: "lisen", remedy: "crm resource cleanup www", status: 2, resource: "www"}
	s.expect("b", p)

	// The next DC neither opens it again nor forgets to close it.
	dc := s.DC(s.ctx)
	s.must(s.ShutDown(s.ctx, dc))
	left := s.Node(map[bool]string{true: "c", false: "b"}[dc.Name == "b"])
	edit("lisen", "listen")
	s.crm(left.Name, "resource", "cleanup", "www")
	s.resolved(left.Name, p)
	if n := strings.Count(s.mails.String(), "Subject: [demo] "+p.summary); n != 1 {
		t.Errorf("%d mails open the problem:\n%s", n, &s.mails)
	}
}

func TestStopFails(t *testing.T) {
	s := begin(t, 3, "b", "")
	state := filepath.Join(s.dir, "state")
	s.must(s.Configure(s.ctx, fmt.Sprintf("primitive backup ocf:systole:Dummy params state=%s\nlocation only backup resource-discovery=exclusive 100: a", state)))
	s.must(os.Remove(state))
	s.must(os.MkdirAll(filepath.Join(state, "busy"), 0o755))
	s.crm("a", "resource", "stop", "backup")
	p := wantedReport{summary: "backup is blocked on a", cause: "not a regular file", remedy: "crm resource cleanup backup", status: 2, resource: "backup"}
	s.expect("b", p)
	s.must(os.RemoveAll(state))
	s.crm("a", "resource", "cleanup", "backup")
	s.resolved("b", p)
	s.eventually("crm health", func() string { return s.crm("b", "health") }, "OK: There are no problems")
}

// The power cut of the DC that runs the site is one incident: one message, and one when the node is back.
// The console that was open on that node says so within seconds.
func TestPowerCut(t *testing.T) {
	s := begin(t, 3, "a", "")
	s.Node("a").PowerCut()
	soon, cancel := context.WithTimeout(s.ctx, 2*alikeWithin)
	defer cancel()
	s.must(s.page.Await(soon, `document.title.includes("No contact with a")`))
	s.shoot("no contact")
	s.watch("b")
	p := wantedReport{summary: "Node a is offline", remedy: "crm history events --node a", status: 1}
	s.expect("b", p)
	s.must(s.Boot(s.Node("a")))
	s.resolved("b", p)
	if n := strings.Count(s.hooks.String(), "\n"); n != 2 {
		t.Errorf("%d messages:\n%s", n, &s.hooks)
	}
}

func TestPairWaitsForProof(t *testing.T) {
	s := begin(t, 2, "b", "")
	s.Node("a").PowerCut()
	p := wantedReport{summary: "web may be down: a is not responding", cause: "Until a is known to be off", remedy: "stonith_admin --confirm a", status: 2, resource: "www"}
	s.expect("b", p)
	s.eventually("crm resource locate", func() string { return s.crm("b", "resource", "locate", "www") }, "only the last known state")
	s.crm("b", "-F", "node", "clearstate", "a")
	s.resolved("b", p)
	s.eventually("crm health", func() string { return s.crm("b", "health") }, "WARNING: Node a is offline; all services run on b")
}

func TestMailServerIsDown(t *testing.T) {
	s := begin(t, 3, "b", "")
	down := netlab.ClientPrefix.Addr().String() + ":1" // the test listens on no such port
	s.must(s.Configure(s.ctx, "alert pager mail attributes server="+down+" select problems to pager@example.org"))
	s.crm("a", "resource", "meta", "www", "set", "migration-threshold", "1") // a failure that heals sends no mail
	s.must(s.KillWeb(s.Node("a")))
	p := wantedReport{summary: "The alert pager cannot be delivered", cause: "connection refused", remedy: "crm alert test pager", status: 1}
	s.expect("b", p)
	s.must(s.Configure(s.ctx, "alert pager mail attributes server="+s.mailServer+" select problems to pager@example.org"))
	s.resolved("b", p)
	s.eventually("the mail that was kept", s.mails.String, "To: <pager@example.org>\nSubject: [demo] web (www) has failed on a")
}
