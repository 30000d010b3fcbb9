package changeover

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// usual is the file that most sites have.
func usual(_, _ *netlab.Node, priority int) string {
	return fmt.Sprintf(`vrrp_instance VI_1 {
	state %s
	interface eth0
	virtual_router_id 51
	priority %d
	advert_int 1
	authentication {
		auth_type PASS
		auth_pass %s
	}
	virtual_ipaddress {
		%s/24
	}
}
`, map[bool]string{true: "MASTER", false: "BACKUP"}[priority > 100], priority, password, vip)
}

func (s *site) prepare() {
	s.Helper()
	s.follow(s.a, "Change over", 0)
	s.enterPassword("VI_1", password)
}

func TestOneMachineAfterTheOtherAndBack(t *testing.T) {
	s := newSite(t, usual)
	s.neverTwice(vip)
	there := func() {
		s.movesTo("b", longestMove, "the first machine", func() { s.follow(s.b, "The first machine", 0) })
		s.movesTo("a", longestMove, "the second machine", func() { s.follow(s.a, "The second machine", 0) })
	}
	s.stays("loading", s.prepare)
	there()
	s.movesTo("b", longestMove, "a goes back", func() { s.follow(s.a, "Go back", 0) })
	s.movesTo("a", longestMove, "b goes back", func() { s.follow(s.b, "Go back", 0) })
	there()
	s.stays("removing VRRP", func() { s.follow(s.a, "Remove VRRP", 0) })
	s.well()
	if left := s.sh(s.a, "crm configure show; cat /proc/[0-9]*/comm 2>/dev/null; ls /run/resource-agents"); strings.Contains(left, "vrrp") {
		t.Errorf("something of VRRP is left:\n%s", left)
	}
	for _, text := range []string{s.sh(s.a, "cat site.crm"), s.file(s.a, "systoled.log"), s.file(s.b, "systoled.log")} {
		if strings.Contains(text, password[:8]) {
			t.Errorf("the password is in:\n%s", text)
		}
	}
}

// keepalived on a is the backup of the cluster on b.
func TestFailuresHalfWay(t *testing.T) {
	s := newSite(t, usual)
	s.prepare()
	s.movesTo("b", longestMove, "the first machine", func() { s.follow(s.b, "The first machine", 0) })
	daemon := func(sig syscall.Signal) { must(t, s.SignalDaemon(s.b, sig)) }

	s.stays("a daemon that is away in maintenance", func() {
		s.sh(s.b, "crm -w maintenance on")
		daemon(syscall.SIGTERM)
		must(t, s.b.AwaitExit(s.ctx, "systoled"))
	})
	s.stays("its return", func() {
		must(t, s.StartDaemon(s.b))
		must(t, s.AwaitOnline(s.ctx))
		s.sh(s.b, "crm -w maintenance off")
	})
	s.stays("a reload", func() {
		must(t, s.Reload(s.ctx, s.b))
		must(t, s.AwaitOnline(s.ctx))
	})
	s.well()

	// keepalived takes over sooner than by its own timer, as the speaker resigns.
	s.movesTo("a", quiet, "a daemon that hangs", func() { daemon(syscall.SIGSTOP) })
	s.movesTo("b", longestMove, "a new daemon", func() {
		daemon(syscall.SIGKILL)
		must(t, s.b.AwaitExit(s.ctx, "systoled"))
		must(t, s.StartDaemon(s.b))
	})

	s.movesTo("a", quiet, "a pulled cable", func() { must(t, s.b.Cut(netlab.Both)) })
	s.movesTo("b", longestMove, "the cable is back", func() { must(t, s.b.Reconnect()) })

	// The address may stay away from keepalived, or go there and come back.
	if killed, err := s.b.KillAll("vrrp", syscall.SIGKILL); killed != 1 || err != nil {
		t.Fatalf("killed %d speakers: %v", killed, err)
	}
	time.Sleep(quiet)
	s.served("b")
	_, failed, span := s.settle("the speaker's death")
	t.Logf("the speaker's death: %d requests failed within %v", failed, span.Round(time.Millisecond))

	s.movesTo("a", quiet, "a power cut", s.b.PowerCut)
}

func TestAWrongPasswordMovesNothing(t *testing.T) {
	s := newSite(t, usual)
	s.neverTwice(vip)
	s.stays("a wrong password", func() {
		s.follow(s.a, "Change over", 0)
		s.enterPassword("VI_1", "mistyped")
		s.follow(s.b, "The first machine", 0)
		s.says(s.b, "vrrp-VI_1", "mismatch")
	})
	if log := s.file(s.b, "systoled.log"); !strings.Contains(log, "10.77.0.11 is master with another password") {
		t.Error("the log does not say why")
	}
	s.movesTo("b", longestMove, "the right one", func() {
		s.enterPassword("VI_1", password)
		s.sh(s.b, "crm resource restart VI_1-vrrp-everywhere")
	})
	s.well()
}

func TestAllAtOnce(t *testing.T) {
	const heading = "Change over all at once"
	s := newSite(t, func(n, peer *netlab.Node, priority int) string {
		return "global_defs {\nscript_user root\n}\n" + strings.Replace(usual(n, peer, priority), "advert_int 1", `notify_master "/run/notify master"`+"\n"+`notify_backup "/run/notify backup"`, 1)
	})
	s.neverTwice(vip)
	for _, n := range s.Nodes {
		must(t, os.WriteFile(filepath.Join(n.Dir, "notify"), fmt.Appendf(nil, "#!/bin/sh\necho $1 $(ip -o address show to %s | wc -l) >>%s/notified\n", vip, n.Dir), 0o755))
		s.sh(n, "cp $NODE/notify /run/notify")
	}
	s.sh(s.a, "crm import keepalived a=a/keepalived.conf b=b/keepalived.conf -o site.crm")
	s.follow(s.a, heading, 0)
	time.Sleep(quiet) // the probes find keepalived's address
	s.follow(s.b, heading, 1)
	s.follow(s.a, heading, 1)
	os.Remove(filepath.Join(s.a.Dir, "notified"))
	s.follow(s.a, heading, 2)
	s.served("a")
	time.Sleep(quiet)
	s.well()
	if got := s.file(s.a, "notified"); strings.Count(got, "master") != 1 || !strings.HasSuffix(got, "master 1\n") {
		t.Errorf("notify_master should run once, last, and with the address; the scripts saw:\n%s", got)
	}

	s.follow(s.a, heading, 3)
	s.await("a", vip)
	s.served("a")
	s.well()
}
