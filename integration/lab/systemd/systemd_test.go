package systemd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/lab/labcluster"
)

// asUnit replaces the native agent of docs/start.md by the distribution's unit.
const asUnit = `crm -w resource stop web
crm configure delete web www
crm -w configure <<'END'
primitive www systemd:nginx op monitor interval=1s timeout=100s op start timeout=100s op stop timeout=100s
group web vip www
commit
END`

func TestThreeMachines(t *testing.T) {
	s := newSite(t, "a", "b", "c")
	s.follow(t)

	t.Run("native", s.routine)
	if t.Failed() {
		return
	}
	s.play(t, "unusable setting", s.unusableSetting)
	s.play(t, "stop during a reload", func(t *testing.T, active *machine) {
		run(t, active, `journalctl -fn 0 -u systoled > /run/followed & sleep 0.5; systemctl reload --no-block systoled
			until grep -q 'restart granted' /run/followed; do sleep 0.01; done; kill $!
			sleep 0.1; systemctl stop systoled; `+nothingLeft)
		s.serving(t, active)
		run(t, active, "systemctl start systoled")
	})
	s.play(t, "scopes", s.scopes)
	s.play(t, "native servers", s.stack(nativeServers))

	s.play(t, "to the unit", func(t *testing.T, active *machine) { run(t, active, asUnit) })
	t.Run("unit", s.routine)
	if t.Failed() {
		return
	}
	s.play(t, "servers as units", s.stack(unitServers))
	s.play(t, "what is said of units", s.checkUnitAdvice)
	s.play(t, "reload of a unit", reloadOfUnit)
	s.play(t, "no message bus", s.withoutBus)
	s.play(t, "removal", s.removal)
	t.Run("hung node", s.hung)
}

// routine does to the cluster what administrators and their upgrades do every day.
func (s *site) routine(t *testing.T) {
	planned := s.play(t, "standby", func(t *testing.T, active *machine) {
		run(t, active, "crm -w node standby "+active.name)
		s.serving(t, active)
		run(t, active, "crm node online "+active.name)
	})
	// A second is the promise. A computer on which a planned move takes nearly as long is measured against that.
	limit := max(time.Second, 4*planned)
	for _, way := range ways {
		began := time.Now()
		outage := s.play(t, way.name, func(t *testing.T, active *machine) {
			way.leave(t, active)
			s.serving(t, active)
			way.comeBack(t, active)
		})
		if outage > limit {
			s.judge.Missed(began, "%s of the active node: clients waited %v, more than %v", way.name, outage, limit)
		}
		s.play(t, way.name+" of all", func(t *testing.T, _ *machine) {
			way.leave(t, s.machines...)
			way.comeBack(t, s.machines...)
		})
	}
	s.play(t, "reload", undisturbed(func(t *testing.T, active *machine) { run(t, active, "systemctl reload systoled") }))
	s.play(t, "reload of all", undisturbed(func(t *testing.T, _ *machine) { s.everywhere(t, "systemctl reload systoled") }))
	s.play(t, "daemon-reexec", undisturbed(func(t *testing.T, active *machine) {
		run(t, active, "for i in $(seq 8); do systemctl daemon-reexec; sleep 0.1; done")
	}))
	s.play(t, "daemon-reexec during a move", func(t *testing.T, active *machine) {
		s.everywhere(t, fmt.Sprintf(`[ $HOSTNAME != %[1]s ] || { sleep 0.3; crm -w node standby %[1]s; crm node online %[1]s; } &
			for i in $(seq 6); do systemctl daemon-reexec; done; wait $!`, active.name))
		s.serving(t, active)
	})
	s.play(t, "upgrade", undisturbed(s.upgrade))
}

// way is a way to take machines out of the cluster in good order, and to bring them back.
type way struct {
	name            string
	leave, comeBack func(*testing.T, ...*machine)
}

// nothingLeft holds when the daemon has ended. Its deputy follows it a moment later.
const nothingLeft = "if pgrep -a nginx; then exit 1; fi; while pgrep -a systole; do sleep 0.1; done"

var ways = []way{
	{"stop", typed("systemctl stop systoled; " + nothingLeft), typed("systemctl start systoled")},
	{"restart", typed("systemctl restart systoled"), byItself},
	{"reboot", shutDown("reboot"), byItself},
	{"poweroff", shutDown("poweroff"), switchOn},
}

func typed(script string) func(*testing.T, ...*machine) {
	return func(t *testing.T, machines ...*machine) { (&site{machines: machines}).everywhere(t, script) }
}

// shutDown types a command, and waits until the boot in which it was typed has ended.
func shutDown(command string) func(*testing.T, ...*machine) {
	return func(t *testing.T, machines ...*machine) {
		before := map[*machine]int{}
		for _, m := range machines {
			_, before[m] = m.state()
		}
		typed("systemd-run --quiet --on-active=10ms --timer-property=AccuracySec=1ms systemctl "+command)(t, machines...)
		for _, m := range machines {
			await(t, command+" of "+m.name, func() error {
				if on, boots := m.state(); on && boots == before[m] {
					// Nothing may enter the machine now. The end of a shutdown stops all its processes for a moment; nsenter
					// then stops itself, never reaps its child, and so keeps the machine on.
					return errors.New("it is still on; its journal says what it waits for")
				}
				return nil
			})
		}
	}
}

func byItself(*testing.T, ...*machine) {}

func switchOn(t *testing.T, machines ...*machine) {
	for _, m := range machines {
		if err := m.switchOn(); err != nil {
			t.Fatal(err)
		}
	}
}

// undisturbed is a story through which the same web server goes on running.
func undisturbed(story func(*testing.T, *machine)) func(*testing.T, *machine) {
	return func(t *testing.T, active *machine) {
		const server = "pgrep --oldest --exact nginx"
		before := run(t, active, server)
		story(t, active)
		run(t, active, "crm_resource --wait --timeout 100")
		if after, _ := try(t, active, server); after != before {
			t.Errorf("nginx on %s was process %s, and is now %q", active.name, before, after)
		}
	}
}

// upgrade installs a later version of the package on all machines at once.
func (s *site) upgrade(t *testing.T, active *machine) {
	tree, version := t.TempDir(), run(t, active, "dpkg-query -W -f '${Version}' systole")+"+1"
	const repack = `dpkg-deb -R "$1" "$2/tree"; sed -i "s/^Version: .*/Version: $3/" "$2/tree/DEBIAN/control"; dpkg-deb -Znone -b "$2/tree" "$2/next.deb"`
	if out, err := exec.Command("sh", "-ec", repack, "-", s.deb, tree, version).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	next, err := os.ReadFile(filepath.Join(tree, "next.deb"))
	for _, m := range s.machines {
		err = errors.Join(err, m.write("/root/next.deb", string(next)))
	}
	if err != nil {
		t.Fatal(err)
	}
	// The link of a process that runs the old file ends in "(deleted)".
	s.everywhere(t, `apt-get install -y /root/next.deb; [ "$(readlink /proc/$(systemctl show -P MainPID systoled)/exe)" = /usr/sbin/systoled ]`)
}

// removal takes the package off the active machine, and installs it again.
func (s *site) removal(t *testing.T, active *machine) {
	run(t, active, "apt-get remove -y systole; "+nothingLeft)
	s.serving(t, active)
	run(t, active, "[ ! -e /run/systemd/system/nginx.service.d ]; apt-get install -y /root/build/*.deb; systemctl enable --now systoled")
}

// unusableSetting reloads with settings that are well-formed, but cannot be used on this machine.
func (s *site) unusableSetting(t *testing.T, active *machine) {
	const daemon = "systemctl is-active systoled; systemctl show -P MainPID -P NRestarts systoled"
	before := run(t, active, daemon)
	for setting, reason := range map[string]string{"watchdog = /dev/watchdog": "/dev/watchdog", "metrics = 0.0.0.0:80": "in use"} {
		undisturbed(func(t *testing.T, active *machine) {
			output := run(t, active, fmt.Sprintf(`echo '%s' >> /etc/systole/systole.conf
				if systemctl reload systoled; then exit 1; fi
				sed -i '$d' /etc/systole/systole.conf
				journalctl --sync; journalctl -u systoled -n 8`, setting))
			if after, _ := try(t, active, daemon); after != before || !strings.Contains(output, reason) {
				t.Errorf("with %s the daemon was %q and is %q; its log should name %q:\n%s", setting, before, after, reason, output)
			}
		})(t, active)
	}
}

// servers is a group "more" with all that a site has besides its address.
type servers struct{ prepare, config, check string }

const timeouts = "op start timeout=120s op stop timeout=120s op monitor interval=10s timeout=100s"

// Port 80 is nginx's.
const apacheOn8080 = "sed -i 's/^Listen 80$/Listen 8080/' /etc/apache2/ports.conf\n"

var nativeServers = servers{
	prepare: apacheOn8080 + "systemctl disable --now $(basename /lib/systemd/system/php*-fpm.service)",
	config: `primitive db ocf:systole:mysql ` + timeouts + `
primitive php ocf:systole:php-fpm params config=$(echo /etc/php/*/fpm/php-fpm.conf) ` + timeouts + `
primitive apache ocf:systole:apache ` + timeouts + `
group more db php apache`,
	// Each is in a scope of its own, and has none of the daemon's privileges.
	check: `for pid in $(pgrep 'nginx|mariadbd|mysqld|php-fpm|apache2'); do
		grep -q '/systole-[^/]*\.scope$' /proc/$pid/cgroup
		grep -Eq 'realtime priority +0 +0' /proc/$pid/limits
		[ $(cat /proc/$pid/oom_score_adj) = 0 ]
	done
	[ $(systemctl list-units --no-legend 'systole-*.scope' | wc -l) = 4 ]`,
}

var unitServers = servers{
	// systemd orders storage before the daemon, and app after it, each by way of a target.
	prepare: apacheOn8080 + `printf '[Unit]\nBefore=remote-fs.target\n[Service]\nExecStart=sleep infinity\n' > /etc/systemd/system/storage.service
		printf '[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=sleep infinity\n' > /etc/systemd/system/app.service`,
	config: `primitive storage systemd:storage ` + timeouts + `
primitive app systemd:app ` + timeouts + `
primitive db systemd:mariadb ` + timeouts + `
primitive php systemd:$(basename /lib/systemd/system/php*-fpm.service) ` + timeouts + `
primitive apache systemd:apache2 ` + timeouts + `
group more storage app db php apache`,
	check: "systemctl is-active mariadb; [ $(systemctl show -P Restart mariadb) = no ]",
}

// stack reboots a machine that also runs a database, PHP and Apache.
func (s *site) stack(these servers) func(*testing.T, *machine) {
	return func(t *testing.T, active *machine) {
		const answers = "mariadb -e 'select 1'; pgrep php-fpm; curl -sf localhost:8080\n"
		s.everywhere(t, these.prepare)
		run(t, active, "crm -w configure <<END\n"+these.config+"\ncolocation more-with-web inf: more web\ncommit\nEND")
		run(t, active, answers+these.check)
		shutDown("reboot")(t, active)
		next := s.whole(t)
		run(t, next, answers+these.check)
		run(t, active, "! journalctl --grep 'ordering cycle'")
		run(t, next, "crm -w resource stop more; crm configure delete more-with-web $(crm configure show more | sed -n 's/^group //p' | tr -d '\\\\')")
		s.everywhere(t, "! pgrep -a 'mariadbd|mysqld|php-fpm|apache2'")
	}
}

// withoutBus moves the unit between machines that have no D-Bus daemon.
func (s *site) withoutBus(t *testing.T, active *machine) {
	s.everywhere(t, "systemctl mask --runtime --now dbus.socket dbus.service")
	run(t, active, "for i in $(seq 10); do crm ra list systemd | grep -c journald; done; crm -w node standby "+active.name)
	s.serving(t, active)
	run(t, active, "crm node online "+active.name)
	s.everywhere(t, "systemctl unmask --runtime dbus.socket dbus.service; systemctl start dbus.socket dbus.service")
}

// scopes runs the tests of agents/support/process, of which one needs systemd.
func (s *site) scopes(t *testing.T, active *machine) {
	if err := exec.Command("cp", filepath.Join(os.Getenv("SYSTOLE_BUILT"), "process.test"), filepath.Join(active.root, "root")).Run(); err != nil {
		t.Fatal(err)
	}
	run(t, active, "/root/process.test -test.v -test.run Scope | tee /dev/stderr | grep -c 'PASS: TestServiceHasAScope'")
}

// checkUnitAdvice tries the units that a newcomer gets wrong.
func (s *site) checkUnitAdvice(t *testing.T, active *machine) {
	s.everywhere(t, `printf '[Service]\nType=forking\nExecStart=sh -c "echo no licence for today; sleep 0.2; exit 3"\n' > /etc/systemd/system/broken.service
		printf '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/eager.service; systemctl enable eager`)
	for _, c := range []struct{ script, want string }{
		{"crm ra list systemd", "systemd-journald"},
		{"crm configure primitive x systemd:ngnix", "did you mean nginx?"},
		{"crm configure primitive x systemd:eager meta target-role=Stopped", "systemctl disable eager.service"},
		{"crm -w configure primitive x systemd:broken || true; crm status", "no licence for today"},
	} {
		if output := run(t, active, c.script); !strings.Contains(output, c.want) {
			t.Errorf("%s does not say %q:\n%s", c.script, c.want, output)
		}
		run(t, active, "if crm configure show x; then crm -w resource stop x; crm resource cleanup x; crm -w configure delete x; fi")
	}
}

// hung has a node fenced by the devices of docs/start.md. That also shows that the other stories would see a fencing.
func (s *site) hung(t *testing.T) {
	active, fenced, began := s.serving(t), s.fenced(), time.Now()
	run(t, active, "kill -STOP $(pgrep systole)")
	await(t, "the fencing", func() error {
		if n := s.fenced() - fenced; n != 1 {
			return fmt.Errorf("%d power cuts", n)
		}
		return nil
	})
	s.whole(t)
	t.Logf("clients waited %.2f s", s.client.Outage(began).Seconds())
	s.judge.Outage("hung machine", began, s.client.Outage(began), failover+labcluster.RideOut+5*time.Second) // the BMC takes some seconds
}

func reloadOfUnit(t *testing.T, active *machine) {
	output := run(t, active, `cd /etc/systemd/system
		printf '[Service]\nExecStart=sleep infinity\nExecReload=sh -c "cat /run/picky.conf || { sleep 0.2; exit 1; }"\n' > picky.service
		printf 'primitive x systemd:picky op monitor interval=1s\nlocation x-here x inf: %s\ncommit\n' $HOSTNAME | crm -F -w configure
		crm resource reload x 2>&1 || touch /run/picky.conf
		crm resource reload x
		crm -w resource stop x; crm resource cleanup x; crm -w configure delete x`)
	for _, want := range []string{"failed to reload and is active", "picky.conf: No such file", "Reloaded x on " + active.name} {
		if !strings.Contains(output, want) {
			t.Errorf("the reloads do not say %q:\n%s", want, output)
		}
	}
}
