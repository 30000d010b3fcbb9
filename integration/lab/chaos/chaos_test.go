package chaos

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/resources"
)

// fencing configures the lab's power switch as the fence device of all machines.
const fencing = `primitive power stonith:fence_lab \
	params pcmk_host_list="a b w" \
	op start timeout=60s
property stonith-enabled=true stonith-action=off stonith-timeout=60s stonith-max-attempts=100 no-quorum-policy=stop
`

// fault is one fault of the machine that runs the service.
type fault struct {
	name string
	// strike makes the fault happen, and repairs what the cluster cannot. Afterwards the service must work again.
	strike func(s site, owner *lab.Node)
	// moves says that the service must move to the other machine, stays that it must not.
	moves, stays bool
	// waits is how long the cluster must wait for a watchdog.
	waits time.Duration
}

// takeover is how soon the database is to take rows again once the cluster acts.
const takeover = 5 * time.Second

// How long one fault takes on the reference machine, with its repair, and how long a new site with its first fault takes.
const (
	faultTime = 70 * time.Second
	siteTime  = 135 * time.Second
)

var faults = []fault{
	{name: "power cut", moves: true, strike: func(s site, n *lab.Node) { n.PowerCut() }},
	{name: "planned move", moves: true, strike: func(s site, n *lab.Node) {
		s.run(n, "crm node standby "+n.Name)
		s.eventually("another machine has the address", func() bool { return s.owner() != n })
		s.run(n, "crm node online "+n.Name)
	}},
	{name: "machine stands still", moves: true, strike: func(s site, n *lab.Node) {
		s.must(n.Freeze())
		time.Sleep(s.longer())
		if n.Running() {
			s.must(n.Thaw())
		}
	}},
	{name: "nobody hears the machine", moves: true, strike: func(s site, n *lab.Node) {
		for _, o := range s.Others(n) {
			n.CutTo(o)
		}
		time.Sleep(s.longer())
		n.Reconnect()
	}},
	{name: "the machine hears nobody", moves: true, strike: func(s site, n *lab.Node) {
		for _, o := range s.Others(n) {
			o.CutTo(n)
		}
		time.Sleep(s.longer())
		n.Reconnect()
	}},
	{name: "daemon killed and started again", strike: site.restart},
	{name: "clock an hour ahead, then two behind", stays: true, strike: func(s site, n *lab.Node) {
		s.run(n, "date -s '+1 hour' >/dev/null")
		time.Sleep(s.longer())
		s.run(n, "date -s '-2 hours' >/dev/null")
		time.Sleep(s.longer())
	}},
	{name: "disk of the daemon full", strike: func(s site, n *lab.Node) {
		n.ExpectFencing()
		s.run(n, "dd if=/dev/zero of=/var/lib/full bs=1M 2>/dev/null; sync")
		s.run(s.Others(n)[0], "crm_attribute -t crm_config -n cluster-name -v full")
		time.Sleep(s.longer())
		if n.Running() {
			s.run(n, "rm /var/lib/full")
		}
	}},
}

// restart kills the daemon and starts it again. If it is back well within its lease and the ride-out, the service must stay. On a busy
// computer it may be too late, and then the cluster is right to fence the machine.
func (s site) restart(n *lab.Node) {
	starts := func() int { return strings.Count(n.Log("systoled.log"), `"msg":"node started"`) }
	n.ExpectFencing() // judged below
	before, began := starts(), time.Now()
	s.run(n, "pkill -KILL -x systoled; while pgrep -x systoled >/dev/null; do sleep 0.01; done")
	s.must(s.StartDaemon(s.Context(), n))
	s.eventually("the daemon is back or its machine is fenced", func() bool { return starts() > before || !n.Running() })
	took := time.Since(began).Round(time.Millisecond)
	s.Logf("waited %v for the daemon", took)
	time.Sleep(s.longer() / 2) // only the end of the old lease and its ride-out shows whether it has a new one
	switch {
	case s.owner() == n:
	case took > (s.DetectWithin+labcluster.RideOut)/2:
		s.Lab.Incomplete("left out, since the daemon needed %v to start: that the service stays", took)
	default:
		s.Lab.Missed(began, "the service left %s, although its daemon was back after %v", n.Name, took)
	}
}

// thereAndBack moves the service back as soon as the side that returned has caught up: the other side has the newest data
// alone until then, and must say in time that this is over.
var thereAndBack = fault{name: "planned move, and back at once", stays: true, strike: func(s site, n *lab.Node) {
	s.run(n, "crm node standby "+n.Name)
	s.eventually("another machine has the address", func() bool { return s.owner() != n })
	other := s.owner()
	s.run(n, "crm node online "+n.Name)
	s.eventually("it has caught up", func() bool { return strings.Contains(s.run(n, "cat /proc/drbd"), "ds:UpToDate/UpToDate") })
	s.run(other, "crm node standby --force "+other.Name) // the check may not have heard of it yet
	s.eventually("it has the address again", func() bool { return s.owner() == n })
	s.run(other, "crm node online "+other.Name)
}}

// TestSharedDisk tests two machines with a disk that both can write, and a witness.
func TestSharedDisk(t *testing.T) {
	l := lab.New(t)
	people := newAudience(t)
	s := newSite(t, l, shared, fencing+people.crm(), "")
	s.run(s.Nodes[2], "crm node status-attr w set rack r1")
	rows := s.suffer(faults)
	if s.inOrder() {
		s.checkAlerts(people)
	}
	if s.inOrder() && s.Lab.TimeFor(t, "two machines without the witness", faultTime) {
		l.Act(t, "two machines without the witness", func(t *testing.T) {
			s := s
			s.T = t
			rows = append(rows, s.alone())
		})
	}
	s.end("a disk that both can write", rows)
}

// TestMirroredDisks tests two machines with their own disks, which DRBD mirrors.
func TestMirroredDisks(t *testing.T) {
	l := lab.New(t)
	if !l.TimeFor(t, "mirrored disks", siteTime) {
		return
	}
	s := newSite(t, l, mirror, fencing, "")
	s.end("two disks with a mirror", s.suffer(append([]fault{thereAndBack}, faults[:4]...)))
}

// suffer injects the faults one after the other, as long as there is time. It returns a row of the table for each.
func (s site) suffer(faults []fault) (rows []string) {
	for i, f := range faults {
		if i > 0 && !s.Lab.TimeFor(s.T, f.name, faultTime) {
			continue
		}
		if !s.Lab.Act(s.T, f.name, func(t *testing.T) {
			s := s
			s.T = t
			rows = append(rows, s.play(f))
		}) {
			break
		}
	}
	return rows
}

func (s site) inOrder() bool { return !s.Failed() && !s.Lab.GaveUp() }

// end checks the file system and prints the table.
func (s site) end(what string, rows []string) {
	if s.inOrder() {
		s.sound()
	}
	fmt.Printf("\nMariaDB on %s, detect-within %v\n\n| fault | writes stood still | then |\n|---|---|---|\n%s\n", what, s.DetectWithin, strings.Join(rows, "\n"))
}

// play injects one fault, waits until the service and all machines are back, and checks that no rule was broken.
func (s site) play(f fault) (row string) {
	s.Helper()
	s.history.outage()
	owner := s.owner()
	began := time.Now()
	f.strike(s, owner)
	s.served(time.Now())
	now := s.owner()
	s.Log("what the cluster did:\n" + s.Steps(began))
	switch {
	case f.moves && now == owner:
		s.Errorf("the service is still on %s, but had to move", now.Name)
	case f.stays && now != owner:
		s.Lab.Missed(began, "the service moved from %s to %s, but had to stay", owner.Name, now.Name)
	}
	took := s.history.outage()
	s.Lab.Outage(f.name, began, took, s.Target(takeover)+labcluster.RideOut+f.waits)
	s.allBack(owner, now)
	s.Lab.Recovered()
	s.judge()
	then := "served by the other machine"
	if now == owner {
		then = "served by the same machine"
	}
	return fmt.Sprintf("| %s | %.1f s | %s |", f.name, took.Seconds(), then)
}

// allBack brings the machine that had the fault back into the cluster, and waits until the mirror is complete. Otherwise
// the next fault could hit the only good copy of the data. A machine that was fenced needlessly comes back too.
func (s site) allBack(struck, ask *lab.Node) {
	s.Helper()
	if !struck.Running() {
		s.must(struck.Boot(s.Context()))
	}
	if s.run(struck, "pgrep -x systoled || echo gone") == "gone" {
		s.must(s.StartDaemon(s.Context(), struck))
	}
	var attendant sync.WaitGroup
	defer attendant.Wait()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	attendant.Go(func() {
		s.Attend(ctx, func(_ *lab.Node, _ bool, err error) {
			if err != nil {
				s.Log(err)
			}
		})
	})
	s.must(s.AwaitMembers(ctx, ask, len(s.Nodes)))
	if s.mirrored {
		s.eventually("the mirror is complete", func() bool { return strings.Contains(s.run(ask, "cat /proc/drbd"), "ds:UpToDate/UpToDate") })
		s.eventually("either side may be promoted", func() bool {
			return !strings.Contains(s.run(ask, "cibadmin -Q -o constraints"), "drbd-fence-by-handler")
		})
		s.eventually("a disk that has crashed is compared with its peer", func() bool {
			return !strings.Contains(s.run(ask, "cibadmin -Q"), resources.MirrorUnverified.Attribute("site"))
		})
		s.must(s.AwaitMembers(ctx, ask, len(s.Nodes)))
	}
}

// alone tests two machines after their witness has left. If one loses its power, the other one must not go on while the power
// switch fails: it cannot know whether the first one still runs. It must take over by itself once the switch works again.
func (s site) alone() (row string) {
	s.run(s.Nodes[2], "crm cluster leave")
	for _, n := range s.Nodes[:2] {
		s.eventually("the two are a pair", func() bool { return strings.Contains(s.run(n, "crm status"), "Pair: together") })
	}
	s.history.outage()
	owner := s.owner()
	s.Lab.Switch.Set(lab.SwitchFails)
	began := time.Now()
	owner.PowerCut()
	time.Sleep(s.longer())
	if s.history.last().After(began.Add(time.Second)) {
		lab.Broken(s, "one of two machines went on without proof that the other is off")
	}
	s.Lab.Switch.Set(lab.SwitchOK)
	s.served(time.Now())
	took := s.history.outage()
	s.must(owner.Boot(s.Context()))
	s.must(s.StartDaemon(s.Context(), owner))
	s.must(s.AwaitMembers(s.Context(), s.owner(), 2))
	s.judge()
	return fmt.Sprintf("| power cut with no witness, and the power switch fails for %.0f s | %.1f s | served by the other machine |", s.longer().Seconds(), took.Seconds())
}
