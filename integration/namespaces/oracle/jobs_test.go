package oracle

import (
	"os/exec"
	"testing"
)

// TestJobs follows a service's jobs with the real cron and systemd, through a move, a power cut and the removal.
func TestJobs(t *testing.T) {
	if !isLong() && !inLab() {
		t.Skip("a long test: make long runs it")
	}
	for _, program := range []string{"apache2", "sshd", "cron", "rsync", "zic"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	isolate(t, "service", built(t), "", followJobs)
}

// fakeCertbot makes a timer that renews a certificate, and runs the hooks, as certbot's does.
const fakeCertbot = `
mkdir -p /etc/letsencrypt/renewal
echo 'version = 2' >/etc/letsencrypt/renewal/shop.conf
printf '#!/bin/sh\necho renewed >/etc/letsencrypt/live/shop/README\nrun-parts /etc/letsencrypt/renewal-hooks/deploy\n' |
	install /dev/stdin /usr/local/sbin/certbot
printf '[Service]\nType=oneshot\nExecStart=/usr/local/sbin/certbot renew\n' >/etc/systemd/system/certbot.service
printf '[Timer]\nOnCalendar=monthly\nPersistent=true\n[Install]\nWantedBy=timers.target\n' >/etc/systemd/system/certbot.timer
enable_timer certbot.timer
`

func followJobs(t *testing.T) {
	const (
		started  = "systemctl show --property InvocationID nginx shop"
		customer = "/var/spool/cron/crontabs/www-data"
		night    = "rm -f /var/log/jobs/* /run/chore; pass_night; test -e /run/chore\n"
		isActive = "grep order /var/log/jobs/root; grep order /var/log/jobs/www-data; systemctl is-active backup.timer"
		isIdle   = "test ! -e /etc/cron.d/backup -a ! -e " + customer + ` -a -z "$(ls /var/log/jobs)"
			test $(systemctl is-active backup.timer) = inactive`
	)
	past := []step{{work: &work{name: "add_rsync_job"}}, {work: &work{name: "edit_root_crontab"}}}
	s := newSides(t, year{layout: serviceNginx, sites: []string{mainSite}, past: past})
	s.twin.machines[0].PowerCut()
	a, b := s.pair.machines[0], s.pair.machines[1]
	must(t, s.copySettings(together))
	b.run("echo '30 3 * * * touch /run/chore' | crontab -")

	before := a.run(started)
	a.run(asOwner("edit_crontab www-data; add_tar_timer" + fakeCertbot))
	t.Log(a.until(`crm health --check -o json | grep '"kind": *"jobs"' && { crm health || true; }`))
	t.Log(a.run("crm template service --apply --yes name=web jobs=all"))
	a.until("crm cluster copy --yes")
	a.until("crm health --check")
	if after := a.run(started); after != before {
		t.Errorf("adding jobs has restarted the service: %s, then %s", before, after)
	}
	a.run("systemctl start certbot.service")
	b.run("grep renewed /etc/letsencrypt/live/shop/README")

	// This job would empty the backup if it went on after the move.
	a.run("echo '30 3 * * * root sleep 987; rsync -a --delete /var/www/ /var/backups/mirror/' >>/etc/cron.d/backup")
	a.until(asOwner("pgrep -xf 'sleep 987' || { set_time_before_jobs 3; systemctl restart cron; sleep 6; false; }"))
	a.run("crm -w resource move web b; crm resource clear web; ! pgrep -xf 'sleep 987'")
	b.until("sed -i /sleep/d /etc/cron.d/backup")
	a.run(asOwner(night + isIdle + "\ngrep order /var/backups/mirror/*/var/data/orders"))
	b.run(asOwner(night + isActive + "\ngrep order /var/backups/mirror/*/var/data/orders; ls /var/backups/www-*"))

	b.run("{ crontab -u www-data -l; echo '# edited'; } | crontab -u www-data -")
	b.until("grep edited /srv/systole/web/jobs" + customer)
	b.PowerCut()
	a.until("stonith_admin --confirm b")
	a.until("crontab -u www-data -l | grep edited")
	b.boot()
	b.run(asOwner(night + isIdle))
	a.run(asOwner(night + isActive))
	a.until("crm health --check")

	t.Log(a.run("crm template service --remove --yes name=web"))
	a.run(asOwner(night + isActive + "\nsystemctl is-enabled backup.timer certbot.timer; test -e /etc/cron.d/backup"))
}
