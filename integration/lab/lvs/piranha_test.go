package lvs

import (
	"maps"
	"strings"
)

const piranhaNodes = " --primary director-a --backup director-b"

// piranhaNAT: the router address moves with the site, weights count, and send and expect take a server out.
func piranhaNAT(s site) {
	on := s.directors[0]
	s.loadImported(on, legacy{name: "piranha", words: "lvs-nat.cf" + piranhaNodes, files: []string{"lvs-nat.cf"}}, "mode=nat gateway=10.78.0.254 ports=81")
	served := func(want map[string]int) {
		s.Helper()
		s.eventually("the shares are those of the healthy servers' weights", func() bool {
			return strings.Count(s.sh(s.active(), "ipvsadm -Sn"), "-a ") == len(want) && maps.Equal(shares(s.oneByOne(url(vip, "80", "/"), 8)), want)
		})
	}
	served(map[string]int{"web-1": 6, "web-2": 2})
	if s.active() != on {
		s.Errorf("the primary is not the first to be active")
	}
	s.sh(on, "crm -w node standby "+on.Name+" && crm -w node online "+on.Name)
	served(map[string]int{"web-1": 6, "web-2": 2})
	if s.active() == on {
		s.Errorf("the primary has taken the site back")
	}
	s.healthy()
	s.sh(on, "crm -w node maintenance web-1") // otherwise the cluster stops its nginx
	s.sh(s.webs[0], "touch /run/broken")
	served(map[string]int{"web-2": 8})
	s.sh(s.webs[0], "rm /run/broken")
	s.sh(on, "crm -w node ready web-1")
	s.clear()
}

// piranhaFailover: a failover service that runs and answers wrongly moves to the backup, with its address.
func piranhaFailover(s site) {
	primary, backup := s.directors[0], s.directors[1]
	s.loadImported(primary, legacy{name: "piranha", words: "lvs-fos.cf" + piranhaNodes, files: []string{"lvs-fos.cf"}}, "")
	s.answers(primary.Name)
	s.eventually("a monitor has passed", func() bool {
		_, err := s.run(primary, "cibadmin", "-Q", "--xpath", "//lrm_resource[@id='web-check']/lrm_rsc_op[@interval='3000' and @rc-code='0']")
		return err == nil
	})
	s.sh(primary, "touch /run/broken")
	s.answers(backup.Name)
	s.sh(primary, "rm /run/broken && ! pgrep nginx")
	s.clear()
}
