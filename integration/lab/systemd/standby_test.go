package systemd

import (
	"testing"
	"time"

	"systole/integration/lab/drive"
)

// TestStandbyOfAnAddress lets the standby of the template vip decay, whose nginx runs on both machines.
func TestStandbyOfAnAddress(t *testing.T) {
	s := newSite(t, "a", "b")
	s.followReadme(t, "")
	d := drive.Driver{T: t, Judge: s.judge, Timeout: waitTimeout}
	active, standby := driven{s.machines[0], t}, driven{s.machines[1], t}
	if s.serving(t) != active.machine {
		active, standby = standby, active
	}
	d.Ready(active)

	d.Run(standby, "echo 'lisen 81;' > /etc/nginx/conf.d/typo.conf")
	d.Must(active.Await(t.Context(), `sleep 2; crm health | grep 'unknown directive "lisen"'`, 5*time.Minute)) // without being asked to check
	d.Refused(active, "crm cluster drill --yes", "not ready", "would not start again on "+standby.name)
	d.Run(active, "crm cluster copy --yes")
	d.Until(active, "crm health")

	d.Spoil(active, standby,
		drive.Decay{Spoil: "systemctl mask nginx", Repair: "systemctl unmask nginx", Says: "nginx.service is masked"},
		drive.Moved("/usr/sbin/nginx", "the program /usr/sbin/nginx is missing"),
		drive.Moved("/etc/nginx/sites-available/default", "sites-available/default ("),
	)
	began := time.Now()
	d.Drill(active, "")
	d.AtHome(active, vip)
	s.judge.Outage("drill", began, s.client.Outage(began), time.Second)
	d.Lose(active, standby)
}
