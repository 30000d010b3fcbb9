package pair

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/scenario"
)

// aim is how soon writes are to be back.
var aim = scenario.Targets{Writes: 5 * time.Second}

// byWatchdog is the aim if the survivor must wait until a watchdog has surely fired.
var byWatchdog = scenario.Targets{Writes: 30 * time.Second}

// TestLamp is the README's WordPress with a fence device.
func TestLamp(t *testing.T) {
	m := siteWithDevice(t, time.Second)
	s := m.begin("lamp-pair with a fence device")

	s.Play(s.PowerCut("active machine", s.active(), aim))
	s.Play(s.PowerCut("the other machine, now active", s.active(), aim))
	s.Play(s.PowerCut("idle machine", s.idle(), aim))
	s.Play(s.LinkCut(s.active(), s.idle(), aim))
	s.Play(s.CableCut("active machine", s.active(), aim))
	s.Play(s.Freeze("active machine", s.active(), aim))
	s.Play(s.ColdStart(scenario.Targets{}))
	s.Play(s.wrongOrder())
	s.Play(s.confirmed("idle machine and its fence device", s.idle()))
	s.Play(s.reboot("active machine", s.active()))
	s.End()
}

// TestLampWithoutDevice is the same as most people will have it. Only the active machine's death needs a person.
func TestLampWithoutDevice(t *testing.T) {
	m := siteWithoutDevice(t)
	s := m.begin("lamp-pair without a fence device")

	idle := s.idle()
	s.Play(scenario.Fault{Name: "power cut, idle machine", Harm: func(context.Context) error { idle.PowerCut(); return nil }, Repair: idle.Boot,
		Targets: scenario.Targets{Writes: drbdNotices + aim.Writes}})
	s.Play(s.confirmed("active machine", s.active()))
	s.Play(s.reboot("idle machine", s.idle()))
	s.End()
}

// TestLampOnNFS has the other choice of everything: nginx, MySQL, an NFS server, and a watchdog with that server as the witness.
func TestLampOnNFS(t *testing.T) {
	mysql := os.Getenv("SYSTOLE_MYSQL")
	if mysql == "" {
		t.Skip("set SYSTOLE_MYSQL to the directory that has MySQL's bin/mysqld")
	}
	m := newMachines(t, "nginx")
	server := m.add("nfs", "nfs-server")
	for _, n := range m.Nodes {
		n.Memory = 1280
	}
	m.boot("rm /usr/sbin/apache2")
	// The server does not fail in this test, and MySQL's thousands of syncs would take these machines many minutes.
	m.run(server, "mkdir /srv/export; echo '/srv/export *(rw,async,no_root_squash,no_subtree_check)' >> /etc/exports; systemctl restart nfs-server")
	template := m.form()
	m.run(server, "echo "+labcluster.Token(m.run(m.a, "crm cluster token"))+" | crm cluster join a --witness --start")
	m.must(m.AwaitMembers(t.Context(), m.a, 3))
	m.apply(template, fmt.Sprintf("address=%s storage=%s:/srv/export database=/outside%s/bin/mysqld watchdog=/dev/watchdog", address, server.Addr, mysql))
	s := m.begin("lamp-pair on NFS, with a watchdog")

	active := s.active()
	s.Play(scenario.Fault{Name: "power cut, active machine", Harm: func(context.Context) error { active.PowerCut(); return nil }, Repair: active.Boot,
		Targets: byWatchdog})
	s.End()
}

// mirrored forms a pair whose machines have Apache, MariaDB and a blank disk each. The disks differ in size.
func mirrored(t *testing.T) (*machines, []labcluster.Typed) {
	m := newMachines(t, "apache2", "mariadb")
	for i, n := range m.Nodes {
		m.blankDisk(n, 416-8*i)
	}
	m.boot("rm /usr/sbin/nginx")
	return m, m.form()
}

func (m *machines) blankDisk(n *lab.Node, mebibytes int) {
	disk, err := m.Lab.SharedDisk(n.Name+"-site", mebibytes)
	m.must(err)
	n.Disks = []string{disk}
}

func (m *machines) addFenceDevice() {
	m.run(m.a, `crm configure primitive power stonith:fence_lab params pcmk_host_list="a b" op start timeout=60s
		crm configure property stonith-action=off`)
}

func (m *machines) adminPassword() string {
	password, err := m.try(m.a, "crm resource secret get wordpress admin_password")
	m.must(err)
	return strings.TrimSpace(password)
}

// site is WordPress on a pair, while an editor writes.
type site struct {
	*scenario.Story
	m *machines
}

// usualPace is for one slow processor that renders every page, with no cache in front of it.
var usualPace = editor.Pace{Post: 2 * time.Second, Picture: 2, Comment: 400 * time.Millisecond, Writers: 4, Visit: 700 * time.Millisecond, Visitors: 2}

func (m *machines) begin(name string) site { return m.beginAt(usualPace, name) }

func (m *machines) beginAt(pace editor.Pace, name string) site {
	def := scenario.Site{
		Cluster: m.Cluster, Name: name, Address: address, Candidates: []*lab.Node{m.a, m.b},
		Account: editor.Account{User: "admin", Password: m.adminPassword()}, Installed: true,
		Pace:     pace,
		Services: []scenario.Service{scenario.Primary(), scenario.Mounted("/srv/site"), scenario.Address(address)},
	}
	if m.a.Disks != nil {
		def.Repaired, def.Clean = m.redundant, m.sound
	}
	s := site{scenario.Begin(m.T, def), m}
	s.Must("the new site", s.Whole(m.Context()))
	return s
}

// redundant returns an error unless either machine could take over.
func (m *machines) redundant(context.Context) error {
	_, err := m.try(m.a, "grep ds:UpToDate/UpToDate /proc/drbd; crm status | grep 'Pair: together'; if cibadmin --query --scope constraints | grep drbd-fence; then exit 1; fi")
	return err
}

// sound checks the database and the file system with their own tools.
func (m *machines) sound(context.Context) error {
	for _, n := range m.Nodes {
		if _, err := m.try(n, "mountpoint /srv/site"); err == nil {
			if output := m.run(n, "mariadb-check --silent wordpress"); output != "" {
				lab.Broken(m, "the database is damaged: "+output)
			}
			m.run(n, "crm -w resource stop site")
			_, err := m.try(n, "e2fsck -fn /dev/drbd0")
			return lab.Damage(err)
		}
	}
	return errors.New("no machine has the site")
}

func (s site) active() *lab.Node { return s.Active("vip") }
func (s site) idle() *lab.Node   { return scenario.Other(s.Candidates, s.active()) }

// staysBack checks for some time that a machine that waits for proof takes nothing.
func (s site) staysBack(n *lab.Node) error {
	s.m.until(n, "crm cluster status | grep 'stonith_admin --confirm'")
	if out, err := s.m.try(n, "sleep 8; ! grep -s -e ro:Primary -e /srv/site -e '-- "+address.String()+"' /proc/drbd /proc/mounts /proc/net/fib_trie | grep ."); err != nil {
		return fmt.Errorf("%s must take nothing without proof: %s: %w", n.Name, out, lab.Damage(err))
	}
	return nil
}

// wrongOrder lets both machines die, one after the other, and boots the one with the old data first.
func (s site) wrongOrder() scenario.Fault {
	old, last := s.active(), s.idle()
	return scenario.Fault{Name: "both die, and boot in the wrong order", Harm: func(ctx context.Context) error {
		s.Take(old)
		old.PowerCut()
		cut := time.Now().Add(time.Second)
		s.Eventually("posts that only one machine has", func(context.Context) bool { return s.Diary.Posts.Since(cut) > 1 })
		last.PowerCut()
		if err := old.Boot(ctx); err != nil {
			return err
		}
		s.Give(old)
		return errors.Join(s.staysBack(old), last.Boot(ctx))
	}}
}

// confirmed cuts the power of a machine that cannot be fenced. A person confirms that it is off.
func (s site) confirmed(role string, n *lab.Node) scenario.Fault {
	wasActive, other := n == s.active(), scenario.Other(s.Candidates, n)
	return scenario.Fault{Name: "power cut, " + role + ", confirmed by a person", Harm: func(context.Context) error {
		s.Lab.Switch.Set(lab.SwitchFails)
		n.PowerCut()
		s.m.until(other, "crm cluster status | grep 'stonith_admin --confirm'")
		if wasActive {
			if err := s.staysBack(other); err != nil {
				return err
			}
		}
		_, err := s.m.try(other, "sleep 5; stonith_admin --confirm "+n.Name)
		s.Lab.Switch.Set(lab.SwitchOK)
		return err
	}, Repair: n.Boot}
}

func (s site) reboot(role string, n *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "reboot, " + role, Targets: aim, Repair: n.Boot, Harm: func(ctx context.Context) error {
		if _, err := n.Spawn(ctx, "", "systemctl", "reboot"); err != nil {
			return err
		}
		return n.AwaitOff(ctx)
	}}
}
