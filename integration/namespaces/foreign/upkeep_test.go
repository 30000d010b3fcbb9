package foreign

import (
	"strings"
	"testing"
)

// Debian's Apache, with its own configuration and log rotation, through the days after the first.
func TestApacheUpkeep(t *testing.T) {
	s := begin(t, "/usr/sbin/apache2", "/usr/sbin/logrotate", "/usr/bin/curl")
	a, b := s.Node("a"), s.Node("b")
	s.configure(`property stonith-enabled=false
primitive web ocf:systole:apache op monitor interval=1s timeout=60s
primitive pause ocf:systole:Delay params startdelay=0 stopdelay=0 mondelay=0
group site pause web
clone sites site`)
	s.settle()
	if out := s.sh(a, "crm resource reload sites"); strings.Count(out, "Reloaded web") != 3 || strings.Contains(out, "pause") {
		t.Errorf("the reload says:\n%s", out)
	}

	s.sh(b, "ln -sf /bin/false /usr/sbin/invoke-rc.d") // as under systemd, where the unit is not active
	for _, day := range []string{"monday", "tuesday", "wednesday"} {
		s.sh(b, "logrotate -f /etc/logrotate.d/apache2")
		s.await(b, "curl -so /dev/null --noproxy '*' http://127.0.0.1/"+day+"; cat /var/log/apache2/access.log", day)
	}

	s.write(b, "/etc/apache2/conf-enabled/new.conf", "Nonsense")
	s.await(a, "crm resource reload web 2>&1 || echo status $?", "(?s)cannot reload web on b: .*Invalid command 'Nonsense'.*status 1")
	s.await(a, "crm health || true", `next\s+start\s+would\s+fail`)
	s.sh(b, "rm /etc/apache2/conf-enabled/new.conf")
	s.await(a, "crm health", "OK")

	const restart = "crm -w node standby b && crm -w node online b"
	s.sh(b, "cp /usr/sbin/apache2 /usr/sbin/new; mv /usr/sbin/new /usr/sbin/apache2")
	s.await(a, "crm status", restart)
	s.sh(a, restart)
	s.await(a, "crm health", "OK")
	s.flawless()
}
