package standby

import (
	"os"
	"strings"
	"testing"
	"time"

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
		time.Sleep(30 * time.Millisecond) // a file that has only just changed is read twice
	}
	write("/nginx", fakeNginx)
	c := &Checker{cfg: Config{Gate: &Gate{}}}
	op := resources.Op{Resource: "web", Agent: resources.AgentID{Class: resources.ClassOCF, Provider: "systole", Type: "nginx"},
		Params: map[string]string{"httpd": dir + "/nginx", "configfile": dir + "/nginx.conf"}}
	source := offerSource{workload: readiness.Workload{Op: op, Server: servers.Nginx, Runs: true}}
	for _, step := range []struct {
		text, want string
		runs       int
	}{
		{"http { server { server_name a.example; } }", "a.example", 1},
		{"", "a.example", 1},
		{"http { server { server_name half.example;", "a.example", 2},
		{"", "a.example", 2},
		{"http { server { server_name b.example; } }", "b.example", 3},
	} {
		if step.text != "" {
			write("/nginx.conf", step.text)
		}
		offer := c.refreshOffer(t.Context(), source)()
		log, _ := os.ReadFile(dir + "/nginx.runs")
		if runs := strings.Count(string(log), "\n"); offer == nil || offer.Sites[0].Name != step.want || runs != step.runs {
			t.Fatalf("%+v: got %+v after %d runs", step, offer, runs)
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
