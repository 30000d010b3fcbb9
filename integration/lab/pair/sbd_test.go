package pair

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/scenario"
)

// TestSbdLamp is the README's WordPress on two machines that have only a shared disk for fencing.
func TestSbdLamp(t *testing.T) {
	m := newMachines(t, "apache2", "mariadb")
	m.DetectWithin = m.Lab.DetectWithin(2 * time.Second)
	image, err := m.Lab.SharedDisk("sbd", 16)
	m.must(err)
	m.must(partition(image, sbdSectors))
	for _, n := range m.Nodes {
		m.blankDisk(n, 416)
		n.Disks = append(n.Disks, image)
	}
	m.boot("rm /usr/sbin/nginx" + offline)
	template := m.form()
	const setup = "crm cluster fencing setup sbd --yes disks="
	m.refused(m.a, setup+"/dev/ubda", "/dev/ubda is in use", "nothing was changed")
	m.refused(m.a, setup+"/dev/ubdb", "not the same disk", "nothing was changed")
	m.apply(template, "address="+address.String()+" fencing=sbd fence-options=disks="+sbdDisk)
	m.run(m.b, setup+sbdDisk+" | grep 'nothing changed'")
	// With more clients, the requests that pile up during msgwait or a cold start would overwhelm the web server.
	pace := editor.Pace{Post: 4 * time.Second, Picture: 4, Comment: 500 * time.Millisecond, Writers: 1, Visit: time.Second, Visitors: 1}
	s := sbdSite{m.beginAt(pace, "lamp-pair with sbd"), image}

	s.play(s.cutLink(s.active(), s.idle()))
	s.play(s.diskLostEverywhere())
	s.play(s.frozen(s.active())) // before the failed starts of fence-sbd expire
	s.play(s.powerCut(s.active()))
	s.play(s.resetBy("sbd disk lost, active machine", s.active(), loseDisk))
	s.play(s.resetBy("sbd terminated, idle machine", s.idle(), "kill $(cat /run/systole-sbd/pid)"))
	s.play(s.cleanReboot(s.active()))
	s.play(s.resumed(s.idle()))
	s.play(s.daemonRestarts(s.active()))
	m.until(m.a, "sleep 3; crm resource cleanup; ! crm health --check | grep -i sbd")
	s.End()
}

// The sbd disk is a partition. A machine loses it when the partition shrinks, so that the slots cannot be read.
const (
	sbdDisk    = "/dev/ubdc1"
	sbdSectors = 16384
	sbdStart   = 2048
	loseDisk   = "resizepart /dev/ubdc 1 1"
)

// partition writes the partition table that the machines read when they boot.
func partition(image string, sectors uint32) error {
	const entry, linux = 446, 0x83
	mbr := [512]byte{entry + 4: linux, 510: 0x55, 511: 0xaa}
	binary.LittleEndian.PutUint32(mbr[entry+8:], sbdStart)
	binary.LittleEndian.PutUint32(mbr[entry+12:], sectors)
	f, err := os.OpenFile(image, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(mbr[:])
	return errors.Join(err, f.Close())
}

type sbdSite struct {
	site
	image string
}

// play waits until both machines have marked the disk in this boot. It keeps their state among the logs.
func (s sbdSite) play(f scenario.Fault) {
	s.Helper()
	for _, n := range s.Nodes {
		s.m.until(n, fmt.Sprintf(`run=$(cibadmin --query | sed -n '/<node_state.* uname="%[1]s"/s/.* incarnation="\([0-9]*\)".*/\1/p')
			sbd -d %[2]s list | grep "boot:%[1]s.*$((run >> 16))/1" || { sleep 2; exit 1; }`, n.Name, sbdDisk))
	}
	s.keepState("before " + f.Name)
	defer s.keepState("after " + f.Name)
	s.Play(f)
}

func (s sbdSite) keepState(when string) {
	for _, n := range s.Nodes {
		ctx, cancel := s.Lab.Within(s.Context(), 10*time.Second)
		_, _ = n.Shell(ctx, fmt.Sprintf("{ echo '== %s'; cibadmin --query; journalctl -n 60; } >> /lab/%s/state.log", when, n.Name)) // it may be off or frozen
		cancel()
	}
}

func (s sbdSite) daemonRestarts(n *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "upgrade and restart of the daemon", Harm: func(context.Context) error {
		const sbd = "systemctl is-active systole-sbd; cat /run/systole-sbd/pid"
		before := s.m.run(n, sbd)
		s.m.refused(n, "systemctl stop systole-sbd", "refused")
		s.m.run(n, "dpkg -i systole_*.deb")
		s.m.run(n, "systemctl restart systoled")
		if s.m.run(n, sbd) != before {
			return errors.New("sbd was restarted")
		}
		return nil
	}}
}

func (s sbdSite) cutLink(active, idle *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "cut link between the machines", Harm: func(context.Context) error {
		active.CutTo(idle)
		idle.CutTo(active)
		s.Eventually("a reset", func(context.Context) bool { return !active.Running() || !idle.Running() })
		if !active.Running() {
			return errors.New("the active machine was reset")
		}
		return nil
	}, Repair: func(ctx context.Context) error {
		s.m.run(active, "mountpoint /srv/site")
		idle.Reconnect()
		return s.bootWhenFenced(idle)(ctx)
	}}
}

func (s sbdSite) awaitFenced(n *lab.Node) {
	s.m.until(scenario.Other(s.Candidates, n), "crm status | grep 'Pair: alone'")
}

func (s sbdSite) bootWhenFenced(n *lab.Node) func(context.Context) error {
	return func(ctx context.Context) error {
		s.awaitFenced(n)
		return n.Boot(ctx)
	}
}

func (s sbdSite) powerCut(n *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "power cut, active machine", Harm: func(context.Context) error { n.PowerCut(); return nil }, Repair: n.Boot, Targets: byWatchdog}
}

// frozen stops a machine together with its watchdog. As the manual advises, it is powered off after the takeover.
func (s sbdSite) frozen(n *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "frozen, active machine", Targets: byWatchdog, Harm: func(context.Context) error { return n.Freeze() }, Repair: func(ctx context.Context) error {
		n.PowerCut()
		return n.Boot(ctx)
	}}
}

// resumed lets a frozen machine go on after it was fenced. It must then reset itself, and not its peer.
func (s sbdSite) resumed(n *lab.Node) scenario.Fault {
	return scenario.Fault{Name: "frozen and resumed, idle machine", Repair: s.bootWhenFenced(n), Harm: func(ctx context.Context) error {
		s.m.must(n.Freeze())
		s.awaitFenced(n)
		return errors.Join(n.Thaw(), n.AwaitOff(ctx))
	}}
}

// resetBy runs a script after which the machine must reset itself.
func (s sbdSite) resetBy(name string, n *lab.Node, script string) scenario.Fault {
	return scenario.Fault{Name: name, Repair: s.bootWhenFenced(n), Harm: func(ctx context.Context) error {
		if _, err := n.Spawn(ctx, "", "sh", "-c", "sleep 1; "+script); err != nil {
			return err
		}
		return n.AwaitOff(ctx)
	}}
}

// diskLostEverywhere resets both machines. They serve again without the disk, fence nobody, and start sbd when it is back.
func (s sbdSite) diskLostEverywhere() scenario.Fault {
	return scenario.Fault{Name: "sbd disk lost, both machines", Harm: func(ctx context.Context) error {
		s.m.must(partition(s.image, 0)) // without a header, the starts of fence-sbd fail too
		s.m.must(s.Each(s.Nodes, func(n *lab.Node) error { return s.resetBy("", n, loseDisk).Harm(ctx) }))
		return s.Lab.Boot(ctx)
	}, Repair: func(ctx context.Context) error {
		a, b := s.m.a, s.m.b
		s.m.must(s.Whole(ctx))
		s.m.until(a, "crm health | tee health; grep 'sbd on node a is not running' health")
		attach := fmt.Sprint("addpart /dev/ubdc 1 ", sbdStart, sbdSectors)
		s.m.run(a, attach)
		s.m.refused(a, "stonith_admin --reboot b", "sbd on b has not watched")
		s.m.run(b, attach)
		return partition(s.image, sbdSectors)
	}}
}

// cleanReboot checks that the shutdown goes on after sbd has stopped, for longer than the watchdog's timeout.
func (s sbdSite) cleanReboot(n *lab.Node) scenario.Fault {
	s.m.run(n, "systemd-run --remain-after-exit -p Before=systole-sbd.service -p 'ExecStop=/bin/sh -c \"sleep 12; touch /root/clean; sync\"' true")
	f := s.reboot("active machine", n)
	f.Repair = func(ctx context.Context) error {
		s.m.must(n.Boot(ctx))
		_, err := s.m.try(n, "rm clean")
		return err
	}
	return f
}
