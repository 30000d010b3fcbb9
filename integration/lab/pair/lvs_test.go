package pair

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
)

// TestDirectors sets up lvs-pair for two real servers that know nothing of the cluster, and cuts the power of each director in turn.
func TestDirectors(t *testing.T) {
	m := newMachines(t)
	servers := []*lab.Node{m.Lab.Node("web1"), m.Lab.Node("web2")}
	m.boot("")
	lines := m.directorLines(80)
	m.protect(func(*lab.Node) string { return lines })
	m.form()
	template := fmt.Sprintf("crm template lvs-pair --apply --yes address=%s servers=%s,%s", address, servers[0].Addr, servers[1].Addr)
	advice, err := labcluster.Steps("## said\n"+m.run(m.a, template), "said")
	m.must(err)
	for _, n := range servers {
		m.run(n, advice[0]+"hostname | tr -d '\\n' > /var/www/html/index.html; nginx")
	}
	if output := m.run(m.a, template); !strings.Contains(output, "nothing left to do") {
		t.Error("a second run had something to do")
	}

	client, wire := netlab.NewClient(netip.AddrPortFrom(address, 80)), m.Lab.Wire(address)
	wire.OnlyARP() // the real servers send from the address
	var watching sync.WaitGroup
	t.Cleanup(func() {
		watching.Wait()
		for _, v := range wire.Violations() {
			lab.Broken(t, v)
		}
	})
	watching.Go(func() { client.Run(t.Context()) })
	watching.Go(func() {
		if err := wire.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	bothAnswer := func() {
		t.Helper()
		since, seen := time.Now(), map[string]bool{}
		for end := since.Add(m.Lab.Long(time.Minute)); !seen["web1"] || !seen["web2"]; time.Sleep(time.Millisecond) {
			if last, _ := client.Last(); last.Sent.After(since) {
				seen[last.Body] = true
			}
			if time.Now().After(end) {
				m.Lab.GiveUp(t, "only these real servers answer: %v\n%s", seen, m.run(m.a, "crm status; crm lvs status"))
			}
		}
	}
	bothAnswer()
	m.removeAndAddServer(client, servers)
	m.checkStandby()
	home, _ := m.roles()
	m.run(home, "crm lvs doctor")
	m.until(home, "crm lvs list -n -c > /run/table; ! grep SYN_RECV /run/table") // the scheduler would count the cluster's own probes
	began := time.Now()
	m.driver().Drill(m.a, "")
	m.driver().AtHome(home, address)
	m.Lab.Outage("drill", began, client.Outage(began), m.Lab.Long(time.Second))
	bothAnswer()
	for range 2 {
		active := m.node(strings.TrimSpace(m.run(m.a, "crm_resource --resource vip --locate --quiet")))
		cut := time.Now()
		active.PowerCut()
		bothAnswer()
		t.Logf("power cut of %s: clients waited %v, with detect-within %v", active.Name, client.Outage(cut), m.DetectWithin)
		m.Lab.Outage("power cut of "+active.Name, cut, client.Outage(cut), m.Target(time.Second))
		m.must(active.Boot(t.Context()))
		m.until(active, "crm status | grep 'Pair: together' && crm_resource --wait")
	}
}
