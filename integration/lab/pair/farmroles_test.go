package pair

import (
	"fmt"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// TestFarmWithSeparateRoles has a web machine, a PHP machine and two directors beside the pair. It cuts the power of
// each role, and then goes back to the pair.
func TestFarmWithSeparateRoles(t *testing.T) {
	m := shopMachines(t, "nginx")
	web, php, d1, d2 := m.add("w"), m.add("p"), m.add("d1"), m.add("d2")
	further := m.Nodes[2:]
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second) // three machines share a processor
	m.boot("rm /usr/sbin/apache2" + offline)
	m.protectFarm([]*lab.Node{php}, d1, d2)
	s := m.openShop("nodes=a,b webs=w php=p directors=d1,d2", further...)
	s.php = []*lab.Node{php}
	s.whole()
	s.expect(s.a, "crm health")
	if t.Failed() {
		return // the faults would only show what health has said
	}

	table := "| fault | without writes | target | failed |\n|---|---|---|---|\n"
	defer func() { fmt.Printf("\nthe shop with separate roles, detect-within %v\n\n%s\n", m.DetectWithin, table) }()
	judge := func(title string, v seen) {
		target := m.Target(farmAim)
		table += fmt.Sprintf("| %s | %.1f s | %.1f s | %s |\n",
			title, v.withoutWrites().Seconds(), target.Seconds(), v.failed())
		m.Lab.Outage(title, v.began, v.withoutWrites(), target)
	}
	cut := func(role string, find func(*shopSite) *lab.Node) {
		s.act(role, func(s *shopSite) { judge("power cut, "+role, s.suffer(s.cutPower(find(s)))) })
	}
	cut("web", func(*shopSite) *lab.Node { return web })
	cut("php", func(*shopSite) *lab.Node { return php })
	cut("director", func(s *shopSite) *lab.Node {
		if _, err := s.try(d1, "ip address show eth0 | grep -F "+address.String()); err == nil {
			return d1
		}
		return d2
	})
	cut("standby", func(s *shopSite) *lab.Node { _, standby := s.roles(); return standby })
	cut("active", func(s *shopSite) *lab.Node { active, _ := s.roles(); return active })

	s.act("back", func(s *shopSite) {
		judge("back to the pair", s.suffer(fault{harm: func() {
			s.update("webs=none php=none directors=none")
			s.php = nil
			for _, n := range further {
				s.follow([]labcluster.Typed{{On: n.Name, Command: "crm cluster leave"}})
			}
		}}))
		s.expect(s.a, "crm status | grep 'Pair: together' && crm health")
		s.leftNothing()
	})
}

// farmAim is how soon writes are to be back. It includes the lab's fence device.
const farmAim = 10 * time.Second

// leftNothing checks that no machine has kept a part of the farm.
func (m *machines) leftNothing() {
	for _, n := range m.Nodes {
		m.run(n, "! { grep ' nfs4 ' /proc/mounts || ip address show lo | grep "+address.String()+
			" || pgrep systole-relay; }")
	}
}
