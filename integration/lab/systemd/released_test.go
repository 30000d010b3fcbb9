package systemd

import (
	"os/exec"
	"strings"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	releases "systole/integration/namespaces/nscluster"
)

// TestServiceOfEarlierRelease updates and removes a service that 1.2.0 has set up, and changes it while a runs the last release.
func TestServiceOfEarlierRelease(t *testing.T) {
	t.Setenv("SYSTOLE_ROOT", lab.Root("service"))
	s := newSite(t, "a", "b")
	a, b := s.machines[0], s.machines[1]
	s.formWithRelease(t, releases.Release120)
	prints := func(m *machine, script string, wanted ...string) {
		t.Helper()
		output := run(t, m, "exec 2>&1\n"+script)
		for _, want := range wanted {
			if !strings.Contains(output, want) {
				t.Fatalf("%q is missing:\n%s# %s\n%s", want, m.name, script, output)
			}
		}
	}
	const (
		apply  = template + "--apply name=counter"
		update = template + "--update name=counter"
		remove = template + "--remove name=counter"
	)

	s.everywhere(t, addAccounts+"\n"+installCounter+"\nsystemctl start counter; mkdir /etc/counter")
	// The machines share a kernel, so one may find the disk in use while the other inspects it.
	until(t, a, apply+" units=counter dirs=/var/lib/counter address=10.77.0.24 port=8080 storage=shared:"+s.loopDisk(t))
	run(t, b, apply)
	run(t, a, getCount+"; crm resource meta counter set resource-stickiness 555")
	configured := run(t, a, "crm configure show")

	t.Log("the package is refused until the daemon is of the last release")
	prints(b, "! dpkg -i /root/build/*.deb", "nothing was installed: this node runs Systole 1.2.0, which is too old")
	prints(b, "systoled --version", "1.2.0")
	s.reloadOnto(t, releases.Release140)
	prints(b, "! dpkg -i /root/build/*.deb", "nothing was installed: this node runs Systole 1.4.0")
	s.reloadOnto(t, releases.LastRelease)
	upgrade := func(m *machine) {
		run(t, m, "dpkg -i /root/build/*.deb")
		until(t, m, "cmp /proc/$(systemctl show -P MainPID systoled)/exe /usr/sbin/systoled; crm health")
	}

	t.Log("b is upgraded, and only sets its old copy aside")
	upgrade(b)
	prints(b, update+"; ls -d /var/lib/counter.before-counter", "counter.before-counter")
	prints(b, apply, "nothing changed")
	shown := run(t, b, "crm configure show") // it has the site's values too
	for line := range strings.Lines(configured) {
		if !strings.Contains(shown, strings.TrimSpace(line)) {
			t.Fatalf("the configuration has lost %q:\n%s", line, shown)
		}
	}

	// A command changes the other machine too only if both have the same version number, so each is typed on both.
	t.Log("each release follows a change of the other")
	run(t, a, "echo first >/etc/counter/note; "+update+" dirs=/var/lib/counter,/etc/counter")
	run(t, b, update)
	run(t, b, "crm -w resource move counter b; crm -w resource clear counter; echo second >>/etc/counter/note")
	prints(b, update+" check=/health; crm configure show counter-unit-counter", `check="/health"`)
	run(t, a, update)
	s.everywhere(t, template+"--check name=counter")
	prints(b, "crm configure show counter", "resource-stickiness=555")
	until(t, b, "crm health --check")
	run(t, b, "crm cluster drill --yes counter")

	t.Log("back to one machine")
	upgrade(a)
	run(t, b, getCount)
	prints(b, remove, "runs on b alone", "no longer runs on a")
	prints(b, "cat /etc/counter/note /var/lib/counter/visits", "first\nsecond\nxx")
	until(t, a, "curl -sS http://b:8080/")
}

// formWithRelease forms a pair that has today's package, but the daemon and the shell of an earlier commit.
func (s *site) formWithRelease(t *testing.T, commit string) {
	a, b := s.machines[0], s.machines[1]
	s.everywhere(t, "systemctl disable --now postgresql || true; dpkg -i /root/build/*.deb\n"+slowMachines)
	s.installRelease(t, commit)
	run(t, b, "crm cluster join a --start <<< "+labcluster.Token(run(t, a, "crm cluster init --start")))
	until(t, a, "crm status | grep -c 'Pair: together'")
}

// reloadOnto takes all machines to an earlier release. Release 1.4.0 follows any release before it, but each later one
// follows only its predecessor.
func (s *site) reloadOnto(t *testing.T, commit string) {
	s.installRelease(t, commit)
	s.everywhere(t, "systemctl reload systoled")
	until(t, s.machines[0], "crm status | grep 'Pair: together'")
}

// installRelease puts the daemon and the shell of an earlier commit on all machines.
func (s *site) installRelease(t *testing.T, commit string) {
	old, err := releases.Released(commit)
	must(t, err)
	for _, m := range s.machines {
		must(t, exec.Command("install", "-t", m.root+"/usr/sbin", old+"/crm", old+"/systoled").Run())
	}
}
