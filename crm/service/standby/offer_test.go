package standby

import (
	"os"
	"testing"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/resources"
	"systole/resources/servers"
)

// fakeNginx prints its configuration as "nginx -T" does, rejects one without a final brace, and counts its runs.
const fakeNginx = `#!/bin/sh
echo >>"$0.runs"
grep -q '}$' "$3" && echo "# configuration file $3:" && cat "$3"
`

func TestOfferFollowsTheConfiguration(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(dir+name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write("/nginx", fakeNginx)
	c := &Checker{cfg: Config{Gate: &Gate{}}}
	op := resources.Op{Resource: "web", Agent: resources.AgentID{Class: resources.ClassOCF, Provider: "systole", Type: "nginx"},
		Params: map[string]string{"httpd": dir + "/nginx", "configfile": dir + "/nginx.conf"}}
	source := offerSource{workload: readiness.Workload{Op: op, Server: servers.Nginx, Runs: true}}
	runsNothing := func() bool {
		before, _ := os.ReadFile(dir + "/nginx.runs")
		c.refreshOffer(t.Context(), source)()
		after, _ := os.ReadFile(dir + "/nginx.runs")
		return len(before) == len(after)
	}
	for _, step := range []struct{ text, want string }{
		{"http { server { server_name a.example; } }", "a.example"},
		{"http { server { server_name half.example;", "a.example"},
		{"http { server { server_name b.example; } }", "b.example"},
	} {
		write("/nginx.conf", step.text)
		if offer := c.refreshOffer(t.Context(), source)(); offer == nil || offer.Sites[0].Name != step.want {
			t.Fatalf("%+v: got %+v", step, offer)
		}
		if !wake.Within(t.Context(), 10*time.Second, 10*time.Millisecond, runsNothing) {
			t.Fatalf("%+v: the server is asked although nothing has changed", step)
		}
	}

	c = &Checker{cfg: Config{Gate: &Gate{}}}
	_, end := c.cfg.Gate.beginOperation(op.Agent)
	if offer := c.refreshOffer(t.Context(), source)(); offer == nil || offer.Sites[0].Name != "b.example" {
		t.Errorf("on a busy node, got %+v instead of the site in the file", offer)
	}
	refreshed := c.offers.servers["web"].refreshed
	end()
	<-refreshed
}
