package systemd

import (
	"strings"
	"testing"

	"systole/integration/lab/labcluster"
)

// TestStandalone follows "Run a service without the cluster" for each template, however the daemons have ended.
func TestStandalone(t *testing.T) {
	t.Run("vip and service", func(t *testing.T) {
		s := newSite(t, "a", "b")
		s.followReadme(t, "")
		s.everywhere(t, addAccounts+"\n"+installCounter)
		run(t, s.machines[0], "systemctl start counter")
		run(t, s.machines[0], template+"--apply name=counter units=counter dirs=/var/lib/counter port=8080 "+
			"address=10.77.0.24 storage=shared:"+s.loopDisk(t))
		run(t, s.machines[1], template+"--apply name=counter")
		run(t, s.machines[0], getCount)
		s.withoutCluster(t, "/var/lib/counter",
			"curl -fsS -m 2 http://10.77.0.10/; test $(curl -fsS -m 2 http://10.77.0.24:8080/) = 1")
	})
	t.Run("lamp-pair", func(t *testing.T) {
		s := newSite(t, "a", "b")
		s.installSharedSite(t)
		s.withoutCluster(t, "/srv/site", "curl -fsS -m 20 http://10.77.0.10/ | grep -c 'Hello world'")
	})
}

// withoutCluster gives the services to a, and back to the cluster. The script visit must succeed on b while they run.
func (s *site) withoutCluster(t *testing.T, dir, visit string) {
	blocks, err := labcluster.Recipes("../../../docs/recovery.md", "Run a service without the cluster")
	must(t, err)
	maintenance, leave, comeBack := blocks[0], blocks[1], blocks[2]
	a, b := s.machines[0], s.machines[1]
	follow := func(block string) (output string) {
		t.Helper()
		for _, c := range labcluster.Commands(block) {
			command := strings.Replace(c.Command, "standalone start", "standalone start --yes", 1)
			output += says(t, s.machines[strings.Index("ab", c.On)], command, 0)
		}
		return output
	}
	const conf = " /etc/systole/systole.conf"
	alone := func(comeBack string) {
		t.Helper()
		if !strings.Contains(follow(leave), "directory="+dir) {
			t.Errorf("%s is not listed", dir)
		}
		run(t, b, visit)
		says(t, b, "crm cluster standalone start --yes", 107, "another host answers")
		s.everywhere(t, "sed -i /^broken/d"+conf)
		follow(comeBack)
		until(t, b, "crm_resource --wait; "+visit)
		until(t, a, "crm health")
		run(t, a, "! crm status | grep -A9 'Failed Resource Actions'")
	}
	crash := func(victims string) {
		s.everywhere(t, "echo broken >>"+conf)
		s.everywhere(t, "kill -KILL $(systemctl show -P MainPID systoled) "+victims)
		for _, m := range s.machines {
			until(t, m, "! pgrep -r R,S,D systole-deputy")
		}
	}
	moveOff := func(m *machine) {
		run(t, a, "crm -w node standby "+m.name+"; crm -w node online "+m.name)
		until(t, a, "crm health")
	}

	t.Log("the daemons work")
	moveOff(b)
	says(t, a, "crm cluster standalone stop", 107, "systoled or its deputy is running")
	follow(maintenance)
	alone(comeBack)

	t.Log("the daemons cannot start, and the services have run on b")
	moveOff(a)
	crash("")
	alone(comeBack)

	t.Log("the deputies have died too")
	moveOff(b)
	crash("$(pgrep systole-deputy)")
	alone(comeBack)

	t.Log("the services have run on b, and are not stopped before the daemons return")
	moveOff(a)
	crash("")
	_, withoutStop, _ := strings.Cut(comeBack, "\n")
	alone(withoutStop)
	run(t, b, "! mountpoint "+dir)
}
