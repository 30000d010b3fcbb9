package lvs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/integration/lab"
)

const (
	// actTime is how long one act takes at most.
	actTime = 50 * time.Second
	// steady is the time between new connections during a fault.
	steady = 25 * time.Millisecond
	// calm is how long a client waits during a planned change: it may delay a request, but no request may fail.
	calm = 10 * time.Second
	// cuts is how many times an active director loses its power.
	cuts = 3
	// suspicion is how long a request takes at least if it went to a dead server. A working one answers sooner, even
	// on a busy machine.
	suspicion = 3 * time.Second
)

// target is the longest expected outage after a power cut: 1.0 s with the default detect-within of 0.5 s,
// 1.7 s with 1 s, and so on.
func (s site) target() time.Duration { return 300*time.Millisecond + s.DetectWithin*14/10 }

// checkTime is how long the checks of the examples need to find a dead server: two checks, a second apart, must
// fail, and the last one may take its whole time-out.
func (s site) checkTime() time.Duration { return 2*time.Second + s.Lab.Long(time.Second) }

// powerCuts: the active director loses its power under load. A download that runs meanwhile must go on through
// the other director, to the last byte.
func powerCuts(s site) {
	s.fence()
	defer s.unfence()
	var outages []time.Duration
	survived := 0
	for range cuts {
		s.ready()
		old := s.active()
		s.eventually("the cluster knows of the standby", func() bool {
			_, err := s.run(s.webs[0], "cibadmin", "-Q", "--xpath", "//nvpair[@name='master-lvs' and @value='100']")
			return err == nil
		})
		role := "a node"
		if strings.Contains(s.sh(s.webs[0], "crm status"), "Current DC: "+old.Name) {
			role = "the DC"
		}
		load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(500*time.Millisecond))
		slow := startDownload(url(vip, "80", "/slow"), slowFile, s.Lab.Long(2*time.Minute))
		s.eventually("the download is known to the standby", func() bool { return s.synced(s.other(old), slow) })
		since := time.Now()
		s.Take(old)
		old.PowerCut()
		s.eventually("the other director serves", func() bool { return load.goodSince(since.Add(time.Second)) > 50 })
		out := outage(load.end(), since)
		s.Lab.Outage("power cut of "+old.Name, since, out, s.target())
		outages = append(outages, out.Round(10*time.Millisecond))
		<-slow.done
		if slow.err != nil {
			s.Lab.Missed(since, "the download did not survive: %v", slow.err)
		} else {
			survived++
		}
		if now := s.active(); now == old {
			s.Fatalf("%s answers although it is off", old.Name)
		}
		s.Logf("%s, %s, lost its power: outage %v", old.Name, role, out.Round(10*time.Millisecond))
		s.back(old)
		s.Lab.Recovered()
	}
	slices.Sort(outages)
	median := outages[len(outages)/2]
	s.table.add("director's power cut under load: median outage (target)", "%v (%v), each %v; %d of %d downloads byte-exact",
		median.Round(10*time.Millisecond), s.target(), outages, survived, cuts)
}

// other returns the other director.
func (s site) other(one *lab.Node) *lab.Node {
	if one == s.directors[0] {
		return s.directors[1]
	}
	return s.directors[0]
}

// fence configures the lab's power switch as a fence device. Without one, the cluster considers the loss of a
// director proven only after the time in which its addresses have certainly become silent.
func (s site) fence() {
	s.Helper()
	s.must(s.Configure(s.Context(), s.webs[0], `primitive power stonith:fence_lab \
	params pcmk_host_list="director-a director-b web-1 web-2" \
	op start timeout=60s
property stonith-enabled=true stonith-action=off stonith-timeout=60s
`))
	s.table.fencing = true
}

// unfence removes the fence device: the other faults are tested without one.
func (s site) unfence() {
	s.Helper()
	s.must(s.Configure(s.Context(), s.webs[0], "property stonith-enabled=false\n"))
	s.table.fencing = false
}

// synced says whether a standby knows an established connection.
func (s site) synced(standby *lab.Node, d *download) bool {
	from, isConnected := d.from.Load().(string)
	return isConnected && strings.Contains(s.sh(standby, "ipvsadm -Lnc"), "ESTABLISHED "+from+" ")
}

// webFaults: a web server fails in several ways. After checkTime, no connection may go to it. When
// it works again, it must be used again.
func webFaults(s site) {
	victim := s.webs[0]
	for _, f := range []struct{ name, break_, repair string }{
		{"nginx killed", "pkill -9 nginx", ""}, // no repair: the cluster starts it again
		{"status 500", "touch /run/broken", "rm /run/broken"},
		{"a black hole", "pkill -STOP nginx", "pkill -CONT nginx"},
		{"drips", "touch /run/drips", "rm /run/drips"},
	} {
		s.bothUsed()
		load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(suspicion))
		since := time.Now()
		s.sh(victim, f.break_)
		s.eventually(f.name+": it is out", func() bool { return s.weight(victim.Name) <= 0 || f.repair == "" })
		calm := time.Now()
		s.eventually(f.name+": the other one serves", func() bool { return load.goodSince(calm) > 50 })
		all := load.end()
		s.out(f.name, all, since)
		if f.repair != "" {
			s.sh(victim, f.repair)
		}
	}
	s.bothUsed()
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(suspicion))
	since := time.Now()
	victim.PowerCut()
	s.eventually("power cut: it is out", func() bool { return s.weight(victim.Name) <= 0 })
	calm := time.Now()
	s.eventually("power cut: the other one serves", func() bool { return load.goodSince(calm) > 50 })
	s.out("power cut", load.end(), since)
	s.back(victim)
	s.bothUsed()
}

// out records how long connections still went to a broken server.
func (s site) out(fault string, all []request, since time.Time) {
	s.Helper()
	bad := failed(all)
	var last time.Duration
	for _, r := range bad {
		last = max(last, r.began.Sub(since))
	}
	s.Lab.Outage("web server: "+fault, since, last, s.checkTime())
	s.table.add("web server: "+fault+": last connection to it after", "%v (checks take up to %v), %d of %d requests failed", last.Round(10*time.Millisecond), s.checkTime().Round(100*time.Millisecond), len(bad), len(all))
}

// scaled reduces a number of requests so that they take no longer here than on the reference machine.
func (s site) scaled(there int) int { return int(float64(there) / s.Lab.Slowness()) }

// bothUsed waits until the director uses both web servers.
func (s site) bothUsed() {
	s.Helper()
	s.eventually("both web servers are in the table", func() bool { return s.weight("web-1") == 1 && s.weight("web-2") == 1 })
}

// plannedStandby: a web server is put on standby and back online. No request may fail.
func plannedStandby(s site) {
	s.withoutFailures("web server: planned standby and back", s.standby)
}

func (s site) standby() (bad []request) {
	s.bothUsed()
	enough := s.scaled(1500)
	if full() {
		enough = 10_000
	}
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(calm))
	since := time.Now()
	s.sh(s.webs[1], "crm -w node standby web-1")
	s.eventually("it gets nothing", func() bool { return s.weight("web-1") <= 0 })
	aside := time.Now()
	s.sh(s.webs[1], "crm -w node online web-1")
	s.bothUsed()
	for load.count() < enough {
		time.Sleep(100 * time.Millisecond)
	}
	all := load.end()
	s.table.add("web server: planned standby and back: failed / requests", "%d / %d, stopped after %v", len(failed(all)), len(all), aside.Sub(since).Round(100*time.Millisecond))
	return failed(all)
}

// daemonKilled: systoled is killed on the active director. If it comes back before its lease ends, nothing
// may change. If it does not come back, the other director must take over.
func daemonKilled(s site) {
	inTime := false
	for range 3 { // on a busy machine the lease may end before the daemon has started
		s.ready()
		if inTime = s.restarted(); inTime {
			break
		}
	}
	if !inTime {
		s.Lab.Incomplete("systoled killed, started again: it was never back before its lease ended")
	}
	s.ready()
	on := s.active()
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(500*time.Millisecond))
	since := time.Now()
	s.sh(on, "pkill -9 -x systoled")
	s.eventually("the other director serves", func() bool { return s.active() != on && load.goodSince(time.Now().Add(-s.Lab.Long(time.Second))) > 20 })
	all := load.end()
	out := outage(all, since)
	s.Lab.Outage("systoled killed, and not started again", since, out, s.target())
	s.table.add("systoled killed, left: outage (target)", "%v (%v)", out.Round(10*time.Millisecond), s.target())
	ctx := s.Context()
	if on.Running() {
		s.must(s.StartDaemon(ctx, on))
		s.must(s.AwaitMembers(ctx, s.other(on), len(s.Nodes)))
	} else {
		s.back(on)
	}
	s.ready()
}

// restarted kills systoled on the active director and starts it again at once. It returns false if the lease
// ended before the daemon was back: then the test says nothing and is repeated.
func (s site) restarted() (inTime bool) {
	s.Helper()
	on := s.active()
	before, losses := s.sh(on, "ipvsadm -Sn"), s.losses()
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(calm))
	since := time.Now()
	s.sh(on, "pkill -9 -x systoled")
	s.must(s.StartDaemon(s.Context(), on))
	s.eventually("it is back", func() bool { _, err := s.run(on, "crm", "status"); return err == nil })
	s.eventually("requests after it", func() bool { return load.goodSince(since.Add(s.DetectWithin)) > 50 })
	all := load.end()
	if s.losses() > losses {
		s.Logf("systoled was not back within its lease")
		return false
	}
	if after := s.sh(on, "ipvsadm -Sn"); after != before {
		s.Errorf("the table changed from\n%sto\n%s", before, after)
	}
	if now := s.active(); now != on {
		s.Errorf("%s has the address, not %s", now.Name, on.Name)
	}
	if bad := failed(all); len(bad) > 0 {
		s.Errorf("systoled killed and started: %d of %d requests failed; first: %v", len(bad), len(all), bad[0].err)
	}
	s.table.add("systoled killed, started again: failed / requests, outage", "%d / %d, %v", len(failed(all)), len(all), outage(all, since).Round(10*time.Millisecond))
	return true
}

// losses counts in the logs of all nodes how many leases have ended.
func (s site) losses() (n int) {
	for _, on := range s.Nodes {
		log := on.Log("systoled.log")
		n += strings.Count(log, `"msg":"node lost"`) + strings.Count(log, `"msg":"node lease ended`) + strings.Count(log, `"msg":"a node is not responding`)
	}
	return n
}

// nobodyLeft: when all real servers have failed, the sorry server must answer, and the hooks must be called. A
// service in panic mode must ignore its checks.
func nobodyLeft(s site) {
	for _, n := range s.directors {
		_, err := n.Spawn(s.Context(), "sorry.log", "/bin/sh", "-c", program("http 80 sorry"))
		s.must(err)
		s.sh(n, "rm -f /run/quorum; printf '#!/bin/sh\\necho $IPVS_STATE >>/run/quorum\\n' >/usr/local/bin/quorum && chmod 755 /usr/local/bin/quorum")
	}
	s.services(fmt.Sprintf(siteServices, "quorum-up=/usr/local/bin/quorum quorum-down=/usr/local/bin/quorum") + "; sorry 127.0.0.1:80")
	s.bothUsed()
	s.shared(url(vip, "80", "/"), 5, 5)
	s.broken(true, s.webs...)
	s.answers("sorry")
	s.broken(false, s.webs...)
	s.answers("web-")
	heard := strings.Join(strings.Fields(s.sh(s.active(), "cat /run/quorum")), " ")
	if !strings.HasSuffix(heard, "down up") {
		s.Errorf("the quorum hooks were called with %q, want down, then up", heard)
	}
	s.table.add("all servers dead: sorry server, back; quorum hooks", "answered; %s", heard)

	s.services(fmt.Sprintf(siteServices, "panic=60"))
	s.bothUsed()
	s.broken(true, s.webs[0]) // half of them: less than 60 %
	s.eventually("panic", func() bool { return s.panics() })
	// The cluster's own probe of the address may take one turn of the rotation.
	if n := len(failed(s.oneByOne(url(vip, "80", "/"), 10))); n < 4 || n > 6 {
		s.Errorf("in panic %d of 10 requests went to the server that fails", n)
	}
	s.broken(false, s.webs[0])
	s.eventually("no panic", func() bool { return !s.panics() })
	s.table.add("panic threshold 60 %, one of two dead", "checks not believed, both serve")
	s.services(fmt.Sprintf(siteServices, ""))
	for _, n := range s.directors {
		s.sh(n, "pkill -f 'http 80 sorr[y]'")
	}
	s.bothUsed()
}

func (s site) panics() bool {
	st, err := s.status(s.active())
	return err == nil && len(st.Services) == 1 && st.Services[0].Panic
}

// broken makes web servers answer with status 500, or normally again.
func (s site) broken(yes bool, webs ...*lab.Node) {
	s.Helper()
	for _, n := range webs {
		if yes {
			s.sh(n, "touch /run/broken")
		} else {
			s.sh(n, "rm /run/broken")
		}
	}
}

// answers waits until servers with this name have answered ten requests in a row.
func (s site) answers(name string) {
	s.Helper()
	s.eventually(name+" answers", func() bool {
		for _, r := range s.oneByOne(url(vip, "80", "/"), 10) {
			if r.err != nil || !strings.HasPrefix(r.from, name) {
				return false
			}
		}
		return true
	})
}

// reloading: the configuration is loaded again and again while a client sends requests. The service that
// does not change must keep its counters.
func reloading(s site) {
	const file = "/srv/services"
	more := "virtual tcp 10.77.0.100:81 scheduler=rr forward=dr\nreal 10.77.0.13:81\nreal 10.77.0.14:81 weight=5\n"
	same := strings.ReplaceAll(fmt.Sprintf(siteServices, ""), ";", "\n") + "\n"
	for _, n := range s.directors {
		_, err := n.Feed(s.Context(), same, "/bin/sh", "-c", "cat >"+file)
		s.must(err)
		_, err = n.Feed(s.Context(), more, "/bin/sh", "-c", "cat >"+file+".more")
		s.must(err)
	}
	s.fromFile(file)
	s.bothUsed()
	s.withoutFailures("configuration loaded", func() []request { return s.reload(file) })
}

func (s site) reload(file string) (bad []request) {
	on := s.active()
	losses, earlier := s.losses(), s.connections(on)
	s.oneByOne(url(vip, "80", "/"), 20)
	// The kernel updates its counters every two seconds. They may be a little too low: if the client uses a port again soon, that is no new connection.
	s.eventually("the kernel has updated its counters", func() bool { return s.connections(on) >= earlier+15 })
	before := s.connections(on)
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(calm))
	times := s.scaled(1000)
	began := time.Now()
	_, err := on.Shell(s.Context(), program(fmt.Sprintf("reloads %s %d", file, times)))
	s.must(err)
	took := time.Since(began)
	for range 5 { // reload through the cluster
		s.sh(s.webs[0], "crm -w resource param lvs set check_defaults 'rise=2' && crm -w resource param lvs delete check_defaults")
	}
	all := load.end()
	if s.losses() > losses {
		s.Lab.Missed(began, "the cluster has lost contact with a machine that works, so the counters say nothing")
		return failed(all)
	}
	enough := before + len(all) - len(all)/20 // about one in fifty uses a port again
	s.eventually(fmt.Sprintf("the counters have gone on from %d to %d", before, enough), func() bool { return s.connections(on) >= enough })
	if got := s.connections(on); got > before+len(all)+20 {
		s.Errorf("the counter is at %d connections, but there were %d", got, before+len(all))
	}
	s.table.add("configuration loaded: times, failed / requests, counters", "%d in %v and 10 by the cluster, %d / %d, kept", times, took.Round(100*time.Millisecond), len(failed(all)), len(all))
	return failed(all)
}

// fromFile changes the example: the director reads its services from a file.
func (s site) fromFile(file string) {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(examples, "lvs-dr/site.crm"))
	s.must(err)
	lvs := regexp.MustCompile(`(?s)primitive lvs .*?\nclone `).FindString(string(text))
	lvs = regexp.MustCompile(`services="[^"]*"`).ReplaceAllString(strings.TrimSuffix(lvs, "clone "), "config="+file)
	s.must(s.Configure(s.Context(), s.webs[0], lvs))
}

// connections returns how many connections the kernel has counted for the site's service.
func (s site) connections(on *lab.Node) (n int) {
	out := s.sh(on, `ipvsadm -Ln --stats --exact | awk '$1 == "TCP" && $2 == "10.77.0.100:80" {print $3}'`)
	fmt.Sscan(out, &n)
	return n
}
