package builtin

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/service/inspect"
)

func TestPortFollowsFromTheCheck(t *testing.T) {
	for _, c := range []struct {
		template string
		given    []string
		want     string
	}{
		{"vip", []string{"service=none", "check=pgsql"}, "5432"},
		{"vip", []string{"service=none", "check=pgsql", "port=6432"}, "6432"},
		{"vip", []string{"service=none", "check=dns:example.org"}, "53"},
		{"vip", []string{"service=none", "check=https:/readyz"}, "443"},
		{"vip", []string{"service=none", "check=mysql port=3307"}, "3307"},
		{"vip", []string{"service=none", "check=https:/primary port=8008"}, "5432"},
		{"vip", []string{"service=haproxy", "check=https:/stats port=8404"}, "80"},
		{"vip", []string{"service=none", "check=tcp port=6379"}, "6379"},
		{"lvs-pair", []string{"check=smtp"}, "25"},
		{"service", []string{"units=dovecot", "check=imap"}, "143"},
	} {
		tmpl := find(c.template)
		answers, err := parse(tmpl, c.given)
		if err == nil {
			_, err = tmpl.Choose(answers, Cluster{}, nil)
		}
		if err != nil || answers["port"] != c.want {
			t.Errorf("%s %q: got port %s (%v), want %s", c.template, c.given, answers["port"], err, c.want)
		}
	}
}

func TestSettingsOfPHPAreCompared(t *testing.T) {
	for dir, unusual := range map[string]bool{"/etc/php.d": true, "/etc/php/8.4/fpm/conf.d": false} {
		c := debianPair()
		for i := range c.Machines {
			c.Machines[i].Files["/usr/sbin/nginx"] = inspect.File{}
			c.Machines[i].Files["/usr/sbin/php-fpm*"] = inspect.File{}
			c.Machines[i].PHP.FPM = inspect.PHP{Socket: "/var/run/mysqld/mysqld.sock", Dir: dir}
		}
		site, _, err := planned(c, usualLamp+" web=nginx")
		if err != nil || slices.Contains(site.SameFiles, dir) != unusual || strings.Contains(site.Answers.Text, dir) != unusual {
			t.Errorf("%s: compares %q (%v), and saves\n%s", dir, site.SameFiles, err, site.Answers.Text)
		}
	}
}
