package website

import (
	"testing"

	"systole/integration/namespaces/nscluster"
)

// oldVirtualHosts serve /var/www/old at the virtual IP, and win over the template's. A request to 127.0.0.1 does not reach them.
var oldVirtualHosts = map[string]string{
	"apache": `printf '<VirtualHost %s:80>\nDocumentRoot /var/www/old\n</VirtualHost>\n' $vip > /etc/apache2/sites-enabled/old.conf`,
	"nginx":  `echo "server { listen $vip:80; root /var/www/old; }" > /etc/nginx/conf.d/old.conf`,
}

func TestAnOldVirtualHostIsNoticed(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		const (
			apply     = "crm template lamp-pair --apply --yes"
			bring     = "cd /tmp; echo right | crm site import --yes --db-name shop --db-user seller shop shop.sql"
			elsewhere = "is not served from /srv/site/www"
		)
		s.apply(web, "app=own")
		active := s.active()
		standby := nscluster.Other(s.Nodes, active)
		s.says(standby, apply, "nothing left to do")
		s.sh(active, "mkdir /var/www/old; echo old > /var/www/old/index.html; vip="+nscluster.VIP.Addr().String()+"; "+oldVirtualHosts[web]+`
			crm resource reload web; until curl -s `+url+` | grep -x old; do sleep .2; done
			cd /tmp; mkdir shop; echo 'CREATE TABLE goods SELECT "tea" AS name;' > shop.sql; echo '<?php echo "shop";' > shop/index.php
			printf '%s\n' 'RewriteEngine on' 'RewriteRule ^ index.php [END]' > shop/.htaccess`)
		s.says(standby, apply, elsewhere)
		s.says(active, apply, elsewhere)
		s.says(active, bring, elsewhere)
		s.says(active, "crm site backup /tmp/site.tar.gz; crm site restore --yes /tmp/site.tar.gz", elsewhere)

		s.sh(active, "rm /etc/"+web+"*/*/old.conf; crm resource reload web")
		s.says(active, bring, "no longer need it.\nThe site is imported and running.") // although Apache sends every request to index.php
		s.says(active, "ls -A /srv/site/www | xargs; echo end", ".htaccess index.php\nend")
	})
}

func TestBackupsAreOnByDefault(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		const timer = "crm site schedule --if-due"
		s.apply(web, "app=own")
		active := s.active()
		s.sh(active, timer+"; until crm health --check; do sleep 1; done") // there is no site yet, which is no failure
		s.says(active, `echo '<?php echo "shop";' > /srv/site/www/index.php; `+timer, "The backup is in /var/backups/site/site-")
		s.says(active, "tar tf /var/backups/site/*", "systole-configuration/etc/systole/site/my.cnf")
		s.sh(active, "crm site schedule --off; "+update+"aliases=www.example.org")
		s.says(active, "crm site schedule", "No backups are scheduled")
	})
}
