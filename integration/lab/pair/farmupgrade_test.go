package pair

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"systole/integration/lab"
	releases "systole/integration/namespaces/nscluster"
)

// TestFarmIsUpgraded takes a farm of 1.2.0, in which all three machines vote, to this release while visitors use it.
func TestFarmIsUpgraded(t *testing.T) {
	const update = "crm template lamp-pair --update"
	needDebian(t)
	old, err := releases.Released(releases.Release120)
	if err != nil {
		t.Fatal(err)
	}
	m := shopMachines(t, "apache2")
	c := m.add("c", "apache2")
	m.boot("rm /usr/sbin/nginx; cp /outside" + old + "/* /usr/sbin/" +
		"; cp /usr/sbin/crm /usr/sbin/systole-tools" + offline)
	m.protectFarm(nil)
	s := m.openShop("nodes=a,b webs=a,b,c", c)
	s.php = s.Nodes
	s.whole()
	s.wantVoters("a", "b", "c")
	active, standby := s.roles()

	s.must(c.ShareProcessor(standby)) // with half a processor, a daemon that has just reloaded misses its lease
	upgrade := s.suffer(fault{harm: func() {
		s.reloadOnto(releases.Release140, c, standby, active)
		s.reloadOnto(releases.LastRelease, c, standby, active)
		for _, n := range []*lab.Node{c, standby, active} {
			s.run(n, "dpkg -i systole_*.deb")
			s.until(n, "cmp /proc/$(systemctl show --value -p MainPID systoled)/exe /usr/sbin/systoled")
			s.until(n, "crm_resource --wait")
		}
	}})
	s.expect(active, "crm health | grep -F '"+update+"'")
	updated := s.suffer(fault{harm: func() { s.run(c, "crm health || true; "+update+" --yes") }})
	s.expect(active, "crm health")
	s.wantVoters("a", "b")
	s.must(c.ShareProcessor(active))
	drilled := s.drill()
	alone := s.rebootStandby()

	fmt.Print("\n| a farm of 1.2.0 | without writes | failed |\n|---|---|---|\n")
	report := func(title string, v seen) {
		fmt.Printf("| %s | %s |\n", title, v.cells())
		s.Lab.Outage(title, v.began, v.withoutWrites(), s.Target(farmAim))
	}
	report("upgrade of each machine", upgrade)
	report("update of the template", updated)
	fmt.Printf("| then a drill | %s |\n", drilled.cells())
	report("then the standby reboots while the web machine is off", alone)
	if failed := upgrade.requests.Failed(); len(failed) > 0 {
		s.Lab.Missed(upgrade.began, "an upgrade leaves the services running, but requests have failed:\n%s",
			failed.Failures(upgrade.began))
	}
}

// wantVoters ends the test unless exactly these machines vote.
func (m *machines) wantVoters(want ...string) {
	m.Helper()
	var status struct {
		Nodes []struct {
			Name  string
			Voter bool
		}
	}
	output, err := m.try(m.a, "crm cluster status --output json")
	m.must(err)
	m.must(json.Unmarshal([]byte(output), &status))
	var voters []string
	for _, n := range status.Nodes {
		if n.Voter {
			voters = append(voters, n.Name)
		}
	}
	if slices.Sort(voters); !slices.Equal(voters, want) {
		m.must(fmt.Errorf("the voters are %v, want %v", voters, want))
	}
}
