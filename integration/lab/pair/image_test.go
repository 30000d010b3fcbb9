package pair

import (
	"fmt"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/line"
)

// This file has the sites that several tests need. The first test builds one, and each test boots a copy of its disks.

const setPassword = " | crm resource secret set power password"

// siteWithDevice is the README's WordPress with a fence device, and with room for two copies of the site.
func siteWithDevice(t *testing.T, detectWithin time.Duration) *machines {
	m := newMachines(t, "apache2", "mariadb")
	for i, n := range m.Nodes {
		m.blankDisk(n, 520-8*i)
	}
	m.bootCopy("with-device", detectWithin, func() {
		template := m.form()
		m.addFenceDevice()
		m.run(m.a, "echo "+line.SwitchPassword+setPassword)
		m.refused(m.a, template[0].Command+" --yes storage=/dev/ubda address=10.77.0.1",
			"/dev/ubda on a is in use; its blank disks are /dev/ubdb", "/dev/ubda on b is in use", "another machine already using 10.77.0.1", "nothing was changed")
		m.apply(template, "address="+address.String())
	})
	return m
}

// siteWithoutDevice is the README's WordPress as most people will have it, on partitions that can grow.
func siteWithoutDevice(t *testing.T) *machines {
	m := newMachines(t, "apache2")
	for _, n := range m.Nodes {
		n.Disks = []string{m.partitionedDisk(n.Name + "-site")}
	}
	m.bootCopy("without-device", time.Second, func() { m.apply(m.form(), "storage=/dev/ubdb1 address="+address.String()) })
	return m
}

// bootCopy returns when the site serves, and either machine could take over. A test that builds the image boots from it too, so
// that it is the same test alone and among the others.
func (m *machines) bootCopy(image lab.Image, detectWithin time.Duration, build func()) {
	if image.Exists() {
		m.must(m.Lab.Restore(image))
	} else {
		m.boot("rm /usr/sbin/nginx" + offline)
		build()
		m.mirrorInSync()
		m.shutDown()
		m.must(m.Lab.Save(image))
	}
	m.must(m.Lab.Boot(m.Context()))
	m.mirrorInSync()
	m.setDetectWithin(m.Lab.DetectWithin(detectWithin))
	m.Lab.Recovered()
}

// shutDown begins with the standby, so that nothing moves.
func (m *machines) shutDown() {
	active, standby := m.roles()
	m.powerOff(standby)
	m.powerOff(active)
}

func (m *machines) powerOff(n *lab.Node) { m.shutDownWith(n, "poweroff") }

// shutDownWith ends a machine with a command of systemctl. A machine of the lab stays off after "reboot" too.
func (m *machines) shutDownWith(n *lab.Node, command string) {
	_, err := n.Spawn(m.Context(), "", "systemctl", command)
	m.must(err)
	m.must(n.AwaitOff(m.Context()))
}

func (m *machines) setDetectWithin(d time.Duration) {
	if m.DetectWithin == d {
		return
	}
	m.DetectWithin = d
	for _, n := range m.Nodes {
		m.run(n, fmt.Sprintf("sed -i 's/^detect-within.*/detect-within = %v/' /etc/systole/systole.conf; sync; systemctl reload systoled", d))
		m.until(n, "crm status | grep 'Pair: together'; crm_resource --wait")
	}
}
