package gfs2

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
)

func TestThreeNodes(t *testing.T) {
	newSite(t, "a", "b", "c").play(
		act{"daemon restarts", 0, restarts},
		act{"unmount and mount without a daemon", 0, unheard},
		act{"power cut of a node with POSIX locks", 1, locks},
		act{"freeze", 1, freeze},
		act{"death during its own mount", 1, deathDuringMount},
		act{"death during recovery", 3, deathDuringRecovery},
		act{"withdraw", 1, withdraw},
		act{"shutdown of one after the other", 0, shutdown},
		act{"power cut of all", 0, blackout},
	)
}

func TestPair(t *testing.T) {
	newSite(t, "a", "b").play(
		act{"power cut", 1, func(s site) { powerCut(s, s.Nodes[0]) }},
		act{"freeze", 1, freeze},
	)
}

func powerCut(s site, n *lab.Node) {
	s.doom(n)
	since := time.Now()
	n.PowerCut()
	s.recovered(n, since)
}

// daemon finds the daemon's process; its deputy has another name.
const daemon = "$(pgrep -x systoled)"

// crash kills a node's daemon, and starts it again.
func crash(s site, n *lab.Node) {
	s.run(n, "kill -9 "+daemon)
	s.must(s.StartDaemon(s.Context(), n))
	s.must(s.AwaitMembers(s.Context(), n, len(s.Nodes)))
}

// restarts: neither a planned restart nor a crash of the daemon may touch a mount, or make a kernel recover.
func restarts(s site) {
	state := func() (all []string) {
		for _, n := range s.Nodes {
			all = append(all, s.mount(n), s.run(n, "dmesg | grep -c 'dlm: shared: '"))
		}
		return all
	}
	before := state()
	for _, n := range s.Nodes {
		s.run(n, "systoled --reload "+daemon)
	}
	crash(s, s.Nodes[1])
	s.progress(s.Nodes...)
	if after := state(); !slices.Equal(before, after) {
		s.Errorf("mounts and numbers of the lock manager's messages were %q, and are %q", before, after)
	}
}

// unheard: the kernel does not repeat its event, so the next run of the daemon must find out what waits.
func unheard(s site) {
	n := s.Nodes[2]
	s.run(n, "crm -w resource unmanage everywhere; pkill -x "+insideName+"; while pgrep -x "+insideName+"; do sleep 0.2; done")
	for i, step := range []struct{ command, logged string }{{"umount " + mountPoint, "leaving"}, {"mount -o noatime /dev/ubdb " + mountPoint, "joining"}} {
		log := fmt.Sprint("unheard", i)
		s.run(n, fmt.Sprintf(`kill -STOP %s; (%s; echo "ended $?") > /lab/%s/%s 2>&1 &
			until dmesg | tail -3 | grep -q '%s the lockspace'; do sleep 0.1; done`, daemon, step.command, n.Name, log, step.logged))
		crash(s, n)
		s.eventually(step.command+" has ended", func() bool { return strings.Contains(n.Log(log), "ended") })
		if got := n.Log(log); got != "ended 0\n" || s.members(s.Nodes[0]) != 2+i {
			s.Fatalf("%s: %q, and there are %d members", step.command, got, s.members(s.Nodes[0]))
		}
	}
	s.run(n, "crm resource cleanup everywhere && crm -w resource manage everywhere")
	s.employ(n)
}

// locks: a lock binds the other nodes, outlasts the daemons of its holder and of a waiter, and ends with its node's fencing.
func locks(s site) {
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.spawn(a, "hold.log", "lock", "hold", "100")
	s.eventually("the lock is granted", func() bool { return a.Log("hold.log") == "granted\n" })
	s.spawn(b, "hold.log", "lock", "hold", "105")
	impatient := s.spawn(c, "hold.log", "lock", "hold", "105")
	crash(s, a)
	crash(s, b)
	s.run(c, fmt.Sprintf("kill -9 %d; while kill -0 %[1]d; do sleep 0.1; done", impatient))
	for ask, want := range map[string]string{"try 109": "EAGAIN", "try 110": "granted", "test 95": "taken 100+10", "test 90": "free"} {
		if got := s.run(c, insideName+" lock "+ask); got != want {
			s.Errorf("%s: %s, want %s", ask, got, want)
		}
	}
	if got := b.Log("hold.log"); got != "" {
		lab.Broken(s, "a lock that another node holds: "+got)
	}
	powerCut(s, a)
	s.eventually("the lock is passed on", func() bool { return b.Log("hold.log") == "granted\n" })
	if got := s.run(a, insideName+" lock try 110"); got != "EAGAIN" {
		lab.Broken(s, "a lock that another node holds: "+got)
	}
	s.run(b, "pkill -f '^inside lock'")
}

// freeze: a frozen node may go on at any moment, so it stays a member for as long as it cannot be fenced.
func freeze(s site) {
	frozen, other := s.Nodes[1], s.Nodes[0]
	s.doom(frozen)
	s.Lab.Switch.Set(lab.SwitchFails)
	tried := len(s.Lab.Switch.Calls("off"))
	s.must(frozen.Freeze())
	s.eventually("fencing has failed three times", func() bool { return len(s.Lab.Switch.Calls("off")) >= tried+3 })
	if s.members(other) != len(s.Nodes) {
		lab.Broken(s, frozen.Name+" was dropped before it was fenced")
	}
	if status := s.run(other, "crm status"); !strings.Contains(status, "stonith_admin --confirm "+frozen.Name) {
		s.Errorf("the status does not say what to do:\n%s", status)
	}
	s.Lab.Switch.Set(lab.SwitchOK)
	s.recovered(frozen, time.Now())
}

// deathDuringMount: a node that has written nothing leaves no journal to replay, so the others go on.
func deathDuringMount(s site) {
	n := s.Nodes[2]
	s.run(n, "pkill -x "+insideName+"; crm -w node standby "+n.Name)
	arm(s, n)
	s.run(s.Nodes[0], "crm node online "+n.Name)
	s.must(n.AwaitOff(s.Context()))
	s.recovered(n, time.Now())
}

// arm lets a node die as soon as its kernel begins a recovery.
func arm(s site, n *lab.Node) {
	before := n.Log("die.log")
	s.spawn(n, "die.log", "die")
	s.eventually("it is armed", func() bool { return n.Log("die.log") != before })
}

// deathDuringRecovery: a second node dies while it recovers from the loss of the first. The third would skip its journal, so it must be
// fenced too, as soon as the first is back and the two have a majority.
func deathDuringRecovery(s site) {
	last, second, first := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.doom(s.Nodes...)
	arm(s, second)
	first.PowerCut()
	s.must(second.AwaitOff(s.Context()))
	s.Logf("%s: %s", second.Name, strings.Fields(second.Log("die.log")))
	s.must(first.Boot(s.Context()))
	s.must(s.StartDaemon(s.Context(), first))
	s.eventually(last.Name+" is fenced", func() bool { return !last.Running() })
	for _, n := range []*lab.Node{second, last} {
		s.must(n.Boot(s.Context()))
		s.must(s.StartDaemon(s.Context(), n))
	}
	s.mounted(second)
	s.run(first, "crm resource cleanup everywhere") // its mount was refused if it came before that fencing
	for _, n := range s.Nodes {
		s.employ(n)
	}
	s.intact(first)
	if events := s.run(first, "crm history events --node "+last.Name); !strings.Contains(events, "journal can no longer be replayed") {
		s.Errorf("no problem has said why %s was fenced:\n%s", last.Name, events)
	}
}

// withdraw: GFS2 gives up on one node. That cannot unmount it, so it must be fenced, and people must be told why.
func withdraw(s site) {
	n := s.Nodes[2]
	s.doom(n)
	since := time.Now()
	_, err := n.Spawn(s.Context(), "", "sh", "-c", "echo 1 > /sys/fs/gfs2/lab:shared/withdraw")
	s.must(err)
	s.recovered(n, since)
	if events := s.run(s.Nodes[0], "crm history events --node "+n.Name); !strings.Contains(events, "UTC: GFS2 has withdrawn") {
		s.Errorf("no problem has said why %s was fenced:\n%s", n.Name, events)
	}
}

// shutdown: the last node has no majority, and must unmount all the same.
func shutdown(s site) {
	for _, n := range s.Nodes {
		s.run(n, "p="+daemon+"; kill $p; while kill -0 $p; do sleep 0.5; done")
		if left := s.run(n, "ls /sys/kernel/dlm"); left != "" {
			s.Fatalf("%s still has the lockspace %s", n.Name, left)
		}
	}
	startAll(s)
}

// blackout: all journals are dirty, and the record has members that are all gone.
func blackout(s site) {
	s.doom(s.Nodes...)
	for _, n := range s.Nodes {
		n.PowerCut()
	}
	s.must(s.Lab.Boot(s.Context()))
	startAll(s)
}

func startAll(s site) {
	s.must(s.Each(s.Nodes, func(n *lab.Node) error { return s.StartDaemon(s.Context(), n) }))
	for _, n := range s.Nodes {
		s.employ(n)
	}
}
