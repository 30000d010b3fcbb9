package builtin

import (
	"fmt"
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

func TestDefaultCheckSendsNothingToAnUnknownProtocol(t *testing.T) {
	c := debianPair()
	for i := range c.Machines {
		c.Machines[i].Services = map[string][]inspect.Service{"haproxy": {{Name: "haproxy", HTTPPorts: []uint16{8080}}}}
	}
	for _, tc := range []struct{ template, given, want string }{
		{"vip", "service=haproxy port=3306", "none"},
		{"vip", "service=haproxy port=3306 check=alive", "alive"},
		{"vip", "service=haproxy port=8080", "auto"},
		{"vip", "service=haproxy port=443", "auto"},
		{"vip", "service=apache2 port=8000", "auto"},
		{"vip", "service=redis port=6379", "auto"},
		{"vip", "service=none port=3306", "tcp"},
		{"vip", "service=none port=443", "auto"},
		{"service", "name=db units=haproxy dirs=/srv/db storage=nas:/db port=3306", "none"},
		{"service", "name=db units=haproxy dirs=/srv/db storage=nas:/db port=8080", "auto"},
	} {
		tmpl := find(tc.template)
		answers, err := parse(tmpl, strings.Fields("address=192.0.2.10 fencing=none "+tc.given))
		if err == nil {
			_, err = tmpl.Choose(answers, *c, nil)
		}
		if err != nil || answers["check"] != tc.want {
			t.Errorf("%s %s: got check=%s (%v), want %s", tc.template, tc.given, answers["check"], err, tc.want)
		}
	}
	site, _, _ := planned(c, "vip address=192.0.2.10 fencing=none service=haproxy port=3306 check=alive")
	if got := fmt.Sprint(site.Warnings(*c)); !strings.Contains(got, "block a machine") {
		t.Errorf("got the warnings %s", got)
	}
}
