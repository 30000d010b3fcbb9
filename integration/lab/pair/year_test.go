package pair

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/webload"
)

// slowPage has nginx take over a second to send /page.
const slowPage = `head -c 60000 /dev/zero >/var/www/html/page
echo 'server { listen 80; root /var/www/html; location = /page { limit_rate 28k; } }' >/etc/nginx/sites-available/default
hostname >/var/www/html/index.html; nginx`

// TestYearOfDirectors is the column lvs-pair of "make bench-year". Its machines need kernels of their own for IPVS.
func TestYearOfDirectors(t *testing.T) {
	if os.Getenv("SYSTOLE_BENCH") == "" {
		t.Skip("a benchmark: make bench-year")
	}
	m := newMachines(t)
	servers := []*lab.Node{m.Lab.Node("web1"), m.Lab.Node("web2")}
	m.boot("")
	m.form()
	said := m.run(m.a, fmt.Sprintf("crm template lvs-pair --apply --yes check=/ address=%s servers=%s,%s", address, servers[0].Addr, servers[1].Addr))
	advice, err := labcluster.Steps("## said\n"+said, "said")
	m.must(err)
	for _, n := range servers {
		m.run(n, advice[0]+slowPage)
	}
	holder := func(asked *lab.Node) *lab.Node {
		return m.node(strings.TrimSpace(m.run(asked, "crm_resource --resource vip --locate --quiet")))
	}
	measure := func(event string, play func(active *lab.Node)) {
		m.until(m.a, "crm health --check")
		active := holder(m.a)
		stop := webload.Crowd{URL: "http://" + address.String() + "/page", PerSecond: 5, Pages: 2}.Start(t.Context())
		defer stop()
		time.Sleep(4 * time.Second)
		play(active)
		time.Sleep(4 * time.Second)
		seen := stop()
		fmt.Printf("| lvs-pair: %s | %d of %d requests failed | slowest page %.1f s | %v\n", event, len(seen.Failures), seen.Requests, seen.Slowest.Seconds(), seen.Failures)
	}
	measure("site is moved", func(active *lab.Node) {
		target := map[*lab.Node]string{m.a: "b", m.b: "a"}[active]
		m.run(active, "crm -w resource move site "+target+"; crm -w resource clear site")
		if holder(active) == active {
			t.Fatal("the site has not moved")
		}
	})
	measure("drill", func(active *lab.Node) { m.run(active, "crm cluster drill --yes") })
	measure("active machine reboots", func(active *lab.Node) {
		_, err := active.Spawn(t.Context(), "", "systemctl", "reboot")
		m.must(err)
		m.must(active.AwaitOff(t.Context()))
		m.must(active.Boot(t.Context()))
		m.until(active, "crm status | grep 'Pair: together' && crm_resource --wait")
	})
}
