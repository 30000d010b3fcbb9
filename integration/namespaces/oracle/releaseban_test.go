package oracle

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/crm/api/exit"
	"systole/integration/namespaces/nscluster"
)

// TestReleaseBan follows the ban of an older release from its beginning to its end, in the ways that patch day does not take.
func TestReleaseBan(t *testing.T) {
	if !isLong() {
		t.Skip("make long runs it")
	}
	dir := built(t)
	var stories sync.WaitGroup
	for name, story := range map[string]func(*testing.T){
		"move": failedMove, "three-nodes": threeNodes, "postgresql": newerPostgreSQL,
	} {
		stories.Go(func() { isolate(t, name, dir, store, story) })
	}
	stories.Wait()
}

const hasBan = "crm configure show | grep cli-ban-older-release"

func (m *machine) expect(command string, want exit.Code) {
	m.t.Helper()
	out, _ := m.try(command + " && echo status 0 || echo status $?")
	m.t.Logf("%s# %s\n%s", m.Name, command, out)
	if !strings.HasSuffix(strings.TrimSpace(out), fmt.Sprint("status ", int(want))) {
		m.t.Errorf("want status %d", want)
	}
}

func failedMove(t *testing.T) {
	s := newSite(t, store, withStore(t, "as_script 1"))
	a, b := s.pair[0], s.pair[1]
	b.run(withStore(t, "as_script 2; "+storeFault("exits")))
	a.expect("crm -w resource move store b", exit.Unsatisfied)
	a.say("crm -w resource clear store")
	a.expect("crm -w resource move store a", exit.Unsafe)
	s.temptOldRelease()
	s.requireNoOldStart()

	a.run(withStore(t, "as_script 2"))
	a.until("crm health --check || true; ! " + hasBan)
	if !within(timeout, s.served) {
		t.Errorf("the upgraded machine does not take over: %v\n%s", s.visit(), a.health(plain).text)
	}
}

func newerPostgreSQL(t *testing.T) {
	s := newSite(t, database, withStore(t, "repackage postgresql 15.8-0 "+postgresServer))
	a, b := s.pair[0], s.pair[1]
	b.run(withStore(t, "repackage postgresql 16.4-0 "+postgresServer))
	a.expect("crm -w node standby a", 0)
	a.run("crm -w node online a; " + hasBan)
	a.say("crm health --check")
	b.expect("crm -w node standby b", exit.Unsafe)

	a.run(withStore(t, "repackage postgresql 16.4-0 "+postgresServer))
	began := time.Now()
	a.until("! " + hasBan)
	t.Log("the ban has ended by itself after", time.Since(began).Round(time.Second))
	b.expect("crm -w node standby b", 0)
	must(t, s.visit())
}

// threeNodes upgrades one machine after the other, while the last one is off at first.
func threeNodes(t *testing.T) {
	lab := newLab(t)
	cgroups, err := nscluster.MountCgroups(filepath.Join(lab.Dir, "cgroup"))
	must(t, err)
	t.Cleanup(func() { must(t, nscluster.RemoveCgroups(cgroups)) })
	s := &site{t: t}
	s.pair = s.addMachines(lab, "a b c", 3*time.Second, []request{storePage})
	disk := attachDisk(t, lab.Dir+"/disk", "64M", s.pair)
	t.Cleanup(lab.Close)
	a, b, c := s.pair[0], s.pair[1], s.pair[2]
	for _, m := range s.pair {
		m.cgroup = filepath.Join(cgroups, m.Name)
		m.boot()
		m.run(withStore(t, "as_tarball 1"))
		if m == a {
			m.run("mkfs.ext4 -q " + disk + "; crm cluster init --bind $OWN")
		} else {
			m.append("/root/token", a.until("crm cluster token --quiet"))
			m.run("crm cluster join " + a.Addr.String() + " </root/token")
		}
		m.run("systemctl enable --now systoled; crm cluster wait_for_startup")
	}
	a.run(`crm -w configure <<END
property stonith-enabled=false accept-unfenced-data=$(date +%F)
rsc_defaults resource-stickiness=100
primitive disk Filesystem params device=` + disk + ` directory=/var/lib/store fstype=ext4 op monitor interval=10s
primitive server systemd:store op monitor interval=2s
primitive vip IPaddr2 params ip=` + address + ` op monitor interval=10s
group store disk server vip
location first store 50: a
commit
END`)
	a.say("crm health --check")

	b.run(withStore(t, "as_tarball 2"))
	c.reboot(func() { a.expect("crm -w resource move store b", 0) })
	a.run("crm -w resource clear store")
	a.say(hasBan)
	b.reboot(func() { a.say(settle) })
	s.requireNoOldStart()

	c.run(withStore(t, "as_tarball 2"))
	c.say("crm health --check")
	c.until("! " + hasBan + ".*-on-c")
	b.expect("crm -w node standby b", 0)
	c.run("systemctl is-active store")
	c.expect("crm -w node standby c", exit.Unsafe)

	// b, whose release caused the ban, is away when a is upgraded.
	b.reboot(func() {
		a.run(withStore(t, "as_tarball 2"))
		a.say("crm health --check")
		a.until("! " + hasBan)
	})
	c.expect("crm -w node standby c", 0)
	must(t, s.visit())
	s.requireNoOldStart()

	// A machine that was upgraded together with the target keeps no ban.
	a.run("crm -w node online --all")
	b.run(withStore(t, "as_tarball 3"))
	c.run(withStore(t, "as_tarball 3"))
	a.expect("crm -w resource move store b", 0)
	began := time.Now()
	a.until(hasBan + ".*-on-a && ! " + hasBan + ".*-on-c")
	t.Log("the ban of c has ended after", time.Since(began).Round(time.Second))
}
