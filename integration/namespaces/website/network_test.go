package website

import (
	"os"
	"testing"

	"systole/integration/namespaces/nscluster"
)

// TestNetwork turns the distribution's WordPress into a network, converts it, imports it, and gives it HTTPS.
func TestNetwork(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		functions, err := os.ReadFile("testdata/network.sh")
		s.must(err, os.WriteFile(disks+"/network.sh", functions, 0o644))
		const load = ". " + disks + "/network.sh\n"
		const aliases = "'aliases=*.blog.example.org'"
		s.apply(web, "host=blog.example.org", aliases)
		active := s.active()
		change := func(answers string) {
			s.sh(active, update+answers)
			s.sh(nscluster.Other(s.Nodes, active), update)
		}
		s.sh(active, load+"make_network; crm -w resource restart web; check_pages http; check_tasks; crm health --check")

		change("app=own aliases=none")
		s.sh(active, "cp -aL /srv/site/www /tmp/old; rm -f /tmp/old/.htaccess; mariadb-dump wordpress >/tmp/old.sql")
		const bring = "crm site import --yes /tmp/old /tmp/old.sql"
		s.says(active, bring, aliases)
		change(aliases)
		s.sh(active, load+bring+"; check_pages http; check_tasks; check_https; check_pages https")
	})
}
