package standby

import (
	"testing"
	"time"

	"systole/crm/service/standby/usage"
)

func TestDifferencesThatMayCloseASite(t *testing.T) {
	for path, want := range map[string]bool{
		"/etc/apache2/sites-enabled/shop.conf": true, "/etc/default/haproxy": true, "/etc/tls/shop.pem": false,
		"/srv/www/.htaccess": true, "/srv/www/shop/.htaccess": true, "/srv/www/.maintenance": true, "/srv/www/var/.maintenance.flag": true,
		"/srv/www/index.php": true, "/srv/www/listed.php": true,
		"/srv/www/backup.sql": false, "/srv/www/uploads/maintenance.jpg": false, "/srv/www/wp-content/cache/.htaccess": false,
	} {
		if mayCloseSite(path, []string{"/etc/apache2", "/srv/www/listed.php"}, []string{"/srv/www"}) != want {
			t.Errorf("%s: want %v", path, want)
		}
	}
}

func TestServersHaveLoadedAlike(t *testing.T) {
	current := usage.Usage{Edited: time.Unix(1, 0), Loaded: time.Unix(2, 0)}
	outdated, flagged := current, current
	outdated.Edited, flagged.Flags = time.Unix(3, 0), []string{"/run/closed"}
	if !haveLoadedAlike(current, current) || haveLoadedAlike(current, outdated) || haveLoadedAlike(flagged, current) {
		t.Error("want true only for two servers that are current, and have the same flags")
	}
}
