package pair

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/shop"
	"systole/integration/waittest"
)

// This file runs the light site of the package shop on a pair or a farm, and judges a fault by what its visitors see.

var shopURL = shop.URL("http://" + address.String())

// shopSite is a running shop.
type shopSite struct {
	*machines
	php []*lab.Node // the machines that run PHP when all is well; none for a pair
}

// shopMachines defines a pair whose disks are just large enough for the shop.
func shopMachines(t *testing.T, web string) *machines {
	m := newMachines(t, web, "nfs-server")
	m.DetectWithin = m.Lab.DetectWithin(2 * time.Second)
	for _, n := range m.Nodes {
		m.blankDisk(n, 416)
	}
	return m
}

// openShop forms a cluster of the pair and further machines, applies the template with more variables, and imports the
// shop. Only the pair has a fence device. Until the test ends, no two machines may answer for the address.
func (m *machines) openShop(variables string, further ...*lab.Node) *shopSite {
	m.form()
	m.addFenceDevice()
	m.join(further...)
	variables += " app=own fencing=configured address=" + address.String()
	m.run(m.a, "crm template lamp-pair --apply --yes "+variables)
	for _, n := range append([]*lab.Node{m.b}, further...) {
		m.run(n, "crm template lamp-pair --apply --yes")
	}
	s := &shopSite{machines: m}
	active, _ := s.roles()
	m.must(shop.Deliver(active))
	m.run(active, shop.Import)
	s.watchAddress()
	return s
}

func (s *shopSite) watchAddress() {
	wire := s.Lab.Wire(address)
	wire.OnlyARP() // the web machines send from the address
	wire.Every(s.Lab.Long(80 * time.Millisecond))
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := wire.Run(s.Context()); err != nil {
			s.Error(err)
		}
	})
	s.Cleanup(func() {
		watching.Wait()
		for _, v := range wire.Violations() {
			lab.Broken(s, v)
		}
	})
}

// join adds machines to the cluster.
func (m *machines) join(nodes ...*lab.Node) {
	for _, n := range nodes {
		m.run(n, "echo "+labcluster.Token(m.run(m.a, "crm cluster token"))+" | crm cluster join a --start")
	}
}

// update changes variables of the template on the pair, and then prepares further machines.
func (s *shopSite) update(variables string, further ...*lab.Node) {
	active, standby := s.roles()
	s.run(active, "crm template lamp-pair --update --yes "+variables)
	s.run(standby, "crm template lamp-pair --update --yes "+variables)
	for _, n := range further {
		s.run(n, "crm template lamp-pair --apply --yes")
	}
}

// roles says which machine of the pair has the data.
func (s *shopSite) roles() (active, standby *lab.Node) {
	if _, err := s.try(s.a, "grep ro:Primary /proc/drbd"); err == nil {
		return s.a, s.b
	}
	return s.b, s.a
}

// act runs a subtest, which -run can select. The test ends if the subtest leaves the cluster in an unknown state.
func (s *shopSite) act(name string, play func(*shopSite)) {
	s.Lab.Act(s.T, name, func(t *testing.T) {
		m := *s.machines
		m.T = t
		play(&shopSite{&m, s.php})
	})
	if s.Lab.GaveUp() {
		s.Skip("a subtest has left the cluster in an unknown state") // a test that has failed stays failed
	}
}

// whole boots the machines that are off, and waits until either machine of the pair could take over, and all get
// visitors.
func (s *shopSite) whole() {
	s.Helper()
	s.must(s.Lab.Boot(s.Context()))
	active, _ := s.roles()
	s.until(active, `sleep 1; grep -q ds:UpToDate/UpToDate /proc/drbd; crm_resource --wait
		if cibadmin --query --scope constraints | grep drbd-fence; then exit 1; fi`)
	want := s.php
	if want == nil {
		want = []*lab.Node{active}
	}
	s.awaitServers(want, func() []string { return frontPages(s.T, 3*len(want)) })
	s.until(active, "crm_resource --wait")
	s.Lab.Recovered()
}

// frontPages returns the different answers to many requests at once.
func frontPages(t *testing.T, many int) []string {
	return together(many, func() string {
		machine, err := shopURL.FrontPage(t.Context(), 300*time.Millisecond)
		if err != nil {
			return err.Error()
		}
		return machine
	})
}

// fault is a fault or a planned change.
type fault struct {
	harm func()
	// meanwhile runs when the site serves again, and before the repair. It may be nil.
	meanwhile func()
}

// seen is what the visitors saw of a fault and its repair.
type seen struct {
	began      time.Time
	requests   shop.Log
	handshakes *lab.Handshakes
}

func (v seen) withoutWrites() time.Duration { return v.requests.Outage(shop.Insert) }

func (v seen) failed() string {
	return fmt.Sprintf("%d of %d", len(v.requests.Failed()), len(v.requests))
}

// suffer lets a fault happen among visitors. The site must serve again before anything is repaired, and must lose no
// acknowledged write.
func (s *shopSite) suffer(f fault) seen {
	s.Helper()
	crowd := shopURL.Visit(s.Context(), s.Lab.Long(time.Second))
	defer crowd.Leave()
	s.awaitCalm(crowd)
	v := seen{began: time.Now(), handshakes: s.Lab.LAN.Handshakes(netip.AddrPortFrom(address, 80))}
	defer func() {
		s.Logf("what the cluster did since %s:\n%s", v.began.UTC().Format("15:04:05.000"), s.Steps(v.began))
	}()
	f.harm()
	s.awaitCalm(crowd)
	if f.meanwhile != nil {
		f.meanwhile()
		s.awaitCalm(crowd)
	}
	s.whole()
	v.requests = crowd.Leave().Since(v.began)
	var outages []string
	for _, kind := range []shop.Kind{shop.Insert, shop.Upload, shop.Session, shop.Static} {
		outages = append(outages, fmt.Sprintf("%s %.1f s", kind, v.requests.Outage(kind).Seconds()))
	}
	s.Logf("longest outage: %s; longest wait of a visitor: %.1f s; %s requests failed\n%s",
		strings.Join(outages, ", "), v.requests.LongestWait().Seconds(), v.failed(), v.requests.Failures(v.began))
	s.Logf("late requests:\n%s", v.requests.Late(v.began, s.Lab.Long(time.Second)))
	lost, err := crowd.Lost(s.Context())
	s.must(err)
	for _, write := range lost {
		lab.Broken(s, "lost: "+write)
	}
	return v
}

// awaitCalm waits until the site serves all new requests promptly.
func (s *shopSite) awaitCalm(crowd *shop.Crowd) {
	s.Helper()
	since := time.Now()
	calm := func() bool { return crowd.Log().Calm(since, s.Lab.Long(2*time.Second)) }
	if !waittest.Within(s.Lab.Long(time.Minute), 200*time.Millisecond, calm) {
		running := s.Nodes[slices.IndexFunc(s.Nodes, (*lab.Node).Running)]
		status, _ := s.try(running, "crm status; crm lvs status || true; crm health")
		s.Lab.GiveUp(s.T, "the site does not serve:\n%s%s", crowd.Log().Failures(since), status)
	}
}

// expect waits until a script succeeds. If it does not, the cluster has broken a promise, but the test can go on.
func (s *shopSite) expect(n *lab.Node, script string) {
	s.Helper()
	began := time.Now()
	if n.Await(s.Context(), script, s.Lab.Long(30*time.Second)) != nil {
		output, _ := s.try(n, "crm health || true; crm lvs status")
		s.Lab.Missed(began, "%s: waited in vain on %s for: %s\n%s", s.Name(), n, script, output)
	}
}

// cutPower is the power cut of a machine. It stays off until the cluster has dealt with that.
func (s *shopSite) cutPower(n *lab.Node) fault {
	return fault{harm: n.PowerCut, meanwhile: func() {
		active, _ := s.roles()
		s.until(active, "crm status | grep -i 'offline.* "+n.Name+" '; crm_resource --wait")
	}}
}

// rebootStandby shuts down all further machines, and then the standby. The active machine must keep its database
// running.
func (s *shopSite) rebootStandby() seen {
	const database = "pgrep -x mariadbd"
	active, standby := s.roles()
	before := s.run(active, database)
	return s.suffer(fault{
		harm: func() {
			for _, n := range s.Nodes[2:] {
				if s.php != nil {
					s.powerOff(n)
				}
			}
			s.shutDownWith(standby, "reboot")
		},
		meanwhile: func() {
			time.Sleep(s.DetectWithin + labcluster.RideOut) // a lease that nobody renews has ended by then
			if after, _ := s.try(active, database); after != before {
				s.Lab.Missed(time.Now(), "the database on %s has stopped", active)
			}
		},
	})
}
