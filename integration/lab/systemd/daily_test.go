package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestDailyLife does to the README's site what administrators do to a web server.
func TestDailyLife(t *testing.T) {
	s := newSite(t, "a", "b")
	s.followReadme(t, "")
	s.play(t, "restarts", s.restarts)
	s.play(t, "replaced program", func(t *testing.T, active *machine) {
		run(t, active, "cp /usr/sbin/nginx /usr/sbin/nginx.new; mv /usr/sbin/nginx.new /usr/sbin/nginx")
		until(t, active, "{ crm health || true; } | grep -c 'old /usr/sbin/nginx'")
		run(t, active, "systemctl restart nginx")
		until(t, active, "! { crm health || true; } | grep -c 'old /usr/sbin/nginx'")
	})
	s.play(t, "pause", func(t *testing.T, active *machine) {
		const pid = "systemctl show --property=MainPID nginx"
		before := run(t, active, pid)
		pause(t, active, 5*time.Second)
		s.whole(t)
		if run(t, active, pid) != before {
			t.Error("nginx was restarted")
		}
	})
	t.Run("hung server", s.hungServer)
	t.Run("typo", func(t *testing.T) { s.typo(t, 5*time.Second, s.machines...) })
	t.Run("long typo on the survivor", func(t *testing.T) {
		lost := s.whole(t)
		lost.switchOff()
		survivor := s.serving(t, lost)
		s.typo(t, 20*time.Second, survivor)
		run(t, survivor, makeTypo+"; sleep 3; rm "+typoFile)
		s.servedWithin(t, 20*time.Second, "a correction without a restart")
	})
}

func pause(t *testing.T, m *machine, length time.Duration) {
	freeze := func(value string) {
		if err := os.WriteFile(filepath.Join(m.cgroup, "cgroup.freeze"), []byte(value), 0); err != nil {
			t.Fatal(err)
		}
	}
	freeze("1")
	time.Sleep(length)
	freeze("0")
}

// restarts makes every other one wait for a slow dependency, during which the unit is inactive.
func (s *site) restarts(t *testing.T, active *machine) {
	s.everywhere(t, `systemd-run --quiet --unit=addresses --property=StandardOutput=truncate:/run/addresses ip monitor address
		printf '[Unit]\nBefore=nginx.service\n[Service]\nType=oneshot\nExecStart=/bin/sleep 1.5\n' > /run/systemd/system/slow.service
		systemctl daemon-reload
		for round in $(seq 10); do
			systemctl reset-failed
			systemctl restart nginx; sleep 0.6
			systemctl start --no-block slow; systemctl restart nginx; sleep 0.6
		done
		systemctl reset-failed
		systemctl try-restart nginx; systemctl reload nginx; systemctl daemon-reexec
		systemctl stop nginx; systemctl start nginx; sleep 2`)
	if changes := run(t, active, "cat /run/addresses"); strings.Contains(changes, "Deleted") {
		t.Errorf("%s has lost its address:\n%s", active.name, changes)
	}
}

func (s *site) hungServer(t *testing.T) {
	hung := s.whole(t)
	run(t, hung, "systemctl kill --signal=STOP nginx")
	s.servedWithin(t, 8*time.Second, "SIGSTOP", hung)
	moved := time.Now()
	until(t, hung, "curl --silent --max-time 1 http://127.0.0.1/")
	if s.whole(t) == hung {
		t.Error("the address has moved back")
	}
	t.Logf("during the retry, clients waited %v\n%s", s.client.Outage(moved), run(t, hung, "crm health || true; crm history events | tail -n 20"))
}

const (
	typoFile = "/etc/nginx/conf.d/typo.conf"
	makeTypo = "echo typo > " + typoFile + "; systemctl restart nginx || true"
)

func (s *site) typo(t *testing.T, lasts time.Duration, on ...*machine) {
	for _, m := range on {
		run(t, m, makeTypo)
	}
	time.Sleep(lasts)
	t.Log(run(t, on[0], "crm health || true"))
	for _, m := range on {
		run(t, m, "rm "+typoFile+"; systemctl restart nginx")
	}
	s.servedWithin(t, 5*time.Second, "the correction")
	for _, m := range on {
		until(t, m, "crm resource locate services | grep -c ' "+m.name+" *$'")
	}
}

func (s *site) servedWithin(t *testing.T, limit time.Duration, event string, except ...*machine) {
	t.Helper()
	began := time.Now()
	s.serving(t, except...)
	took := time.Since(began)
	t.Logf("served again %.1f s after %s", took.Seconds(), event)
	if took > limit {
		t.Errorf("that is more than %v", limit)
	}
}
