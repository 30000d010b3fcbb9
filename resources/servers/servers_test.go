package servers

import (
	"strings"
	"testing"
)

func TestLookup(t *testing.T) {
	for title, names := range map[string]string{
		"Apache":     "apache2 httpd.service apache2@shop httpd24-httpd apachectl",
		"PHP-FPM":    "php-fpm php8.2-fpm.service php-fpm7 php-fpm8.2 php74-php-fpm rh-php73-php-fpm plesk-php82-fpm",
		"PostgreSQL": "postgresql@15-main postgresql-16 postgrespro-std-15 snap.shop.postgres",
		"MongoDB":    "rh-mongodb36-mongod",
		"NFS server": "nfs-server nfs-kernel-server.service",
		"":           "db php nfs nginx-exporter apache-htcacheclean shop2-nginx php8.2-queue nginx.timer nginx- snap.",
	} {
		for name := range strings.FieldsSeq(names) {
			if s, known := Lookup(name); s.Title != title || known != (title != "") {
				t.Errorf("%s is %q, want %q", name, s.Title, title)
			}
		}
	}
}

func FuzzLookup(f *testing.F) {
	f.Add("rh-php73-php-fpm")
	f.Fuzz(func(t *testing.T, name string) {
		one, _ := Lookup(name + "@one")
		if two, _ := Lookup(name + "@two.service"); one.Title != two.Title {
			t.Errorf("the instances of %q are %q and %q", name, one.Title, two.Title)
		}
	})
}
