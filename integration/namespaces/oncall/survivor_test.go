package oncall

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// After a failover that has worked, the web server breaks on the survivor. The lost peer is not blamed for that.
func TestSurvivorNamesItsOwnFailure(t *testing.T) {
	s := begin(t, 2, "b", "property two-node-takeover=addresses")
	s.eventually("crm status", func() string { return s.crm("b", "status") }, "OK: No problems; all services run on a\n", "Pair: together\n", "Failover: ready, to b")
	s.shoot("healthy")
	s.Node("a").PowerCut()
	s.expect("b", wantedReport{summary: "a is not responding; all services run on b", remedy: "stonith_admin --confirm a", status: 1})

	path := filepath.Join(s.Node("b").Dir, "www", "nginx.conf")
	good, err := os.ReadFile(path)
	s.must(err)
	s.must(os.WriteFile(path, []byte(strings.Replace(string(good), "listen", "lisen", 1)), 0o644))
	s.must(s.KillWeb(s.Node("b")))
	p := wantedReport{summary: "web (www) is down on b: its start failed", cause: "lisen", remedy: "crm resource cleanup www", status: 2, resource: "www"}
	s.expect("b", p)
	s.must(s.page.Await(s.ctx, `document.querySelector(".worst [data-wish*=cleanup]")`))
	s.must(os.WriteFile(path, good, 0o644))
	s.crm("b", "resource", "cleanup", "www")
	s.resolved("b", p)
}

// With failure-retry, the survivor needs no cleanup after the repair.
func TestSurvivorRetries(t *testing.T) {
	s := begin(t, 2, "b", "property two-node-takeover=addresses\nrsc_defaults failure-retry=2s")
	health := func() string { return s.crm("b", "health") }
	s.Node("a").PowerCut()
	s.eventually("crm health", health, "a is not responding; all services run on b")
	path := filepath.Join(s.Node("b").Dir, "www", "nginx.conf")
	good, err := os.ReadFile(path)
	s.must(err)
	s.must(os.WriteFile(path, []byte(strings.Replace(string(good), "listen", "lisen", 1)), 0o644))
	s.must(s.KillWeb(s.Node("b")))
	s.eventually("crm health", func() string {
		text := health()
		if strings.Contains(text, "will not retry") {
			t.Fatalf("%s\n%s", text, s.crm("b", "status", "full"))
		}
		return text
	}, "web (www) is down on b", "The next attempt is at")
	s.must(os.WriteFile(path, good, 0o644))
	s.eventually("crm health", health, "a is not responding; all services run on b")
}
