package pair

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/ipmisim"
	"systole/integration/lab/labcluster"
	releases "systole/integration/namespaces/nscluster"
)

// TestWitnessIsAdded gives fencing to a running mirror whose resource file is that of the first release's lamp-pair.
func TestWitnessIsAdded(t *testing.T) {
	m := newMachines(t)
	old, err := releases.Released(firstRelease)
	m.must(err)
	sides := []*lab.Node{m.a, m.b}
	for _, n := range sides {
		m.blankDisk(n, 16)
	}
	witness := m.add("w")
	m.boot("")
	for _, n := range sides {
		m.run(n, fmt.Sprintf(`/outside%s/crm template lamp-pair --yes --output old/ storage=/dev/ubdb mirror=%s,%s
			cp old/files/etc/drbd.d/* /etc/drbd.d/; modprobe drbd; drbdadm create-md --force site; drbdadm up site`, old, m.a.Addr, m.b.Addr))
	}
	m.until(m.a, "grep cs:Connected /proc/drbd; drbdadm new-current-uuid --clear-bitmap site/0")
	m.form()
	m.run(witness, "echo "+labcluster.Token(m.run(m.a, "crm cluster token"))+" | crm cluster join a --witness --start")
	m.must(m.AwaitMembers(t.Context(), m.a, 3))
	m.run(m.a, `crm -w configure <<END
property stonith-enabled=false accept-unfenced-data=2026-01-01
primitive disk ocf:systole:drbd params drbd_resource=site op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted
clone disks disk meta promotable=true clone-max=2
commit
END`)
	m.until(m.a, "grep Primary /proc/drbd")

	const setup = "crm cluster fencing setup witness --yes watchdog=/dev/watchdog"
	const state = "cat /etc/systole/systole.conf /etc/drbd.d/*.res | cksum; ls /etc/modules-load.d; drbdsetup show site"
	before := m.run(m.a, state)
	m.refused(m.a, setup+" b.watchdog=/dev/null", "systoled on b has refused to reload", "all steps were undone")
	if m.run(m.a, state) != before {
		t.Error("a failed setup has changed a")
	}
	m.run(m.a, setup)
	for _, n := range sides {
		m.run(n, "drbdsetup show site | grep resource-and-stonith; grep cs:Connected /proc/drbd; "+setup+" | grep 'nothing changed'")
	}

	active, standby := m.a, m.b
	if _, err := m.try(m.a, "grep ro:Primary /proc/drbd"); err != nil {
		active, standby = m.b, m.a
	}
	m.run(active, "echo kept | dd of=/dev/drbd0 conv=fsync; systemctl kill --kill-who=main --signal=STOP systoled")
	m.must(active.AwaitOff(t.Context()))
	m.until(standby, "grep ro:Primary /proc/drbd")
	m.kept(standby, "head -n 1 /dev/drbd0 | grep kept")
	m.run(standby, "crm history events; stonith_admin --history "+active.Name+" | grep 'successful: delegate=watchdog'")
}

// byBMC is the aim for a failover with fence_ipmilan, a Python program that starts slowly on these machines.
const byBMC = 30 * time.Second

// TestMainboardDies kills the active machine of the README's WordPress for good. Its BMC accepts "power on", and nothing happens.
func TestMainboardDies(t *testing.T) {
	m := newMachines(t, "apache2", "mariadb")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	for _, n := range m.Nodes {
		m.blankDisk(n, 416)
	}
	m.boot("rm /usr/sbin/nginx" + offline)
	setup := "crm cluster fencing setup ipmi --yes --password-file - username=cluster cipher=3"
	for i, n := range m.Nodes {
		bmc := fmt.Sprint("10.77.0.20", i+1)
		ipmisim.Start(t, ipmisim.Chassis{IsOn: n.Running, Off: n.PowerCut, On: func() error { return nil }}, "lab0", bmc)
		m.run(m.b, "ipmitool -I lanplus -C 3 -U cluster -P "+ipmisim.Password+" -H "+bmc+" chassis power status")
		setup += " " + n.Name + ".ip=" + bmc
	}
	m.apply(m.form(), "address="+address.String())
	m.until(m.a, "sleep 1; grep UpToDate/UpToDate /proc/drbd")
	m.run(m.a, "echo "+ipmisim.Password+" | "+setup)
	m.healthyOn(m.a)

	const text = "Written just before the end"
	author := editor.New("http://"+address.String(), editor.Account{User: "admin", Password: m.adminPassword()}, commandTime)
	m.must(author.Login(t.Context()))
	id, err := author.Post(t.Context(), "Last words", text, 0)
	m.must(err)
	m.a.PowerCut()
	died := time.Now()

	article := fmt.Sprint("/?p=", id)
	m.until(m.b, "sleep 1; curl -sfL --max-time 30 'http://"+address.String()+article+"' | grep -q '"+text+"'")
	page, err := author.Read(t.Context(), article)
	if err != nil || !strings.Contains(string(page), text) {
		t.Fatalf("a visitor does not get the article: %v", err)
	}
	t.Logf("the article is served %.1f s after the machine died", time.Since(died).Seconds())
	m.Lab.Outage("death of the mainboard", died, time.Since(died), m.Target(byBMC))
	m.until(m.b, "sleep 2; crm health | grep 'Node a has stayed off'")
	m.run(m.b, "stonith_admin --history a | grep successful; crm history events | tail -n 30; ! crm health")
}
