package pair

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/scenario"
)

// TestHiccups pauses the machines of the README's WordPress, and takes their network away, while an editor writes.
func TestHiccups(t *testing.T) {
	m := siteWithDevice(t, time.Second)
	// With more clients, the requests that pile up in each hiccup would overwhelm the web server.
	pace := editor.Pace{Post: 4 * time.Second, Picture: 4, Comment: 300 * time.Millisecond, Writers: 1, Visit: time.Second, Visitors: 1}
	s := m.beginAt(pace, "lamp-pair through hiccups")
	m.setDetectWithin(min(m.DetectWithin, 1400*time.Millisecond)) // so that a slow computer notices most hiccups too

	const mirrorChanges = "dmesg | grep -E 'drbd.*(conn|helper)'"
	before, began := m.run(m.a, mirrorChanges), time.Now()
	s.rideOut("20 hiccups", 3*time.Second, 500*time.Millisecond, 1500*time.Millisecond, 2*time.Second, 3*time.Second)
	if m.run(m.a, mirrorChanges) != before {
		m.Lab.Missed(began, "DRBD has lost its connection")
	}

	m.run(m.a, "crm history events | grep 'out of contact for'")
	m.refused(m.a, "crm health", "short outages")

	m.setPingTimeout(500 * time.Millisecond)
	s.rideOut("4 hiccups with the DRBD timeouts of release 1.0.0", 3*time.Second)

	m.setPingTimeout(30 * time.Second) // so that only the agent can end the wait for a dead peer in time
	s.cutPower("idle machine", s.idle())
	s.cutPower("active machine", s.active())
	s.End()
}

// rideOut plays a pause and a network loss of each length on each machine. Nothing may be fenced, restarted or counted as failed.
func (s site) rideOut(name string, lengths ...time.Duration) {
	const server = "cat /run/mysqld/mysqld.pid"
	active, began := s.active(), time.Now()
	before := s.m.run(active, server)
	s.Play(scenario.Fault{Name: name, Targets: scenario.Targets{Writes: slices.Max(lengths) + time.Second}, Harm: func(context.Context) error {
		for _, length := range lengths {
			for _, n := range s.Candidates {
				s.Must("pause", n.Freeze())
				time.Sleep(length)
				s.Must("resume", n.Thaw())
				s.carriesOn(fmt.Sprintf("%s was paused for %v", n.Name, length))
				n.PullCable()
				time.Sleep(length)
				n.Reconnect()
				s.carriesOn(fmt.Sprintf("%s had no network for %v", n.Name, length))
			}
		}
		return nil
	}})
	if s.m.run(active, server) != before {
		s.Lab.Missed(began, "the database was restarted")
	}
	s.m.run(active, "crm status failcounts > status; cat status; ! grep fail-count status")
}

// carriesOn waits until the site takes writes again, and the machines are in contact.
func (s site) carriesOn(after string) {
	s.Log(after)
	since := time.Now().Add(s.DetectWithin)
	s.Eventually("writes after "+after, func(context.Context) bool { return s.Diary.Comments.Since(since) > 0 })
	s.m.until(s.m.a, "crm status | grep 'Pair: together'")
	if calls := s.Lab.Switch.Calls("off", "reboot"); len(calls) > 0 {
		s.Must(after, fmt.Errorf("a machine was fenced: %v", calls))
	}
}

// cutPower checks that the survivor does not wait for DRBD's own timeout.
func (s site) cutPower(role string, n *lab.Node) {
	survivor := scenario.Other(s.Candidates, n)
	s.m.run(survivor, "dmesg --read-clear | tail -100")
	s.Play(s.PowerCut(role, n, aim))
	// After an earlier crash, the disks may still be being compared.
	s.m.run(survivor, "dmesg; dmesg | grep -qE '(Connected|Verify[ST]) -> Disconnecting'")
}

func (m *machines) setPingTimeout(d time.Duration) {
	const edit = "sed -i 's/ping-timeout [0-9]*;/ping-timeout %d;/' /etc/drbd.d/systole-site.res; sync; drbdadm adjust site"
	for _, n := range m.Nodes {
		m.run(n, fmt.Sprintf(edit, d/(100*time.Millisecond)))
	}
}
