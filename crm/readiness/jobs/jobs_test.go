package jobs

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"systole/crm/control/catalog"
	"systole/crm/readiness"
)

// files is a machine on which /srv/www is a link to /var/www, and anna is an account of the service.
type files map[string]string

func (f files) List(dir string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(name string) bool { return path.Dir(name) != dir })
}
func (f files) Read(file string) string                  { return f[file] }
func (f files) Resolve(name string) string               { return strings.Replace(name, "/srv/www", "/var/www", 1) }
func (f files) Home(user string) string                  { return "/" + user }
func (f files) IsAccountOf(user string, _ []string) bool { return user == "anna" }

var web = Service{Name: "web", Dirs: []string{"/var/lib/mysql", "/var/www"}, Units: []string{"mariadb", "nginx"}}

const script = "/usr/local/sbin/backup"

func TestWhatAJobUses(t *testing.T) {
	const both = "/var/lib/mysql /var/www"
	for _, c := range []struct {
		command, script, list string // the last two are the texts of script and of /etc/list
		uses, needs           string
		hasObstacle           bool
	}{
		{command: "rsync -a --delete /var/www/ /backup/", uses: "/var/www"},
		{command: "php /srv/www/shop/cron.php", uses: "/var/www"},
		{command: "sh -c 'cd /var && tar czf /b/x.tgz www'", uses: "/var/www"},
		{command: `tar czf /b/$(date +\%F).tgz -C / var/www`, uses: "/var/www"},
		{command: "tar cf /b/x /var/{mail,www}", uses: "/var/www"},
		{command: "date >>/var/www/stamp 2>&1", uses: "/var/www"},
		{command: "nice restic backup /var", uses: both},
		{command: "rsync -ax /var /backup", uses: both, hasObstacle: true},
		{command: "tar --one-file-system -cf /b/x /", uses: both, hasObstacle: true},
		{command: "borg create -x ::now / /var/www /var/lib/mysql", uses: both},
		{command: "mysqldump -psecret shop | gzip >/b/x", uses: "mysqldump"},
		{command: "mysqldump -h localhost shop", uses: "mysqldump"},
		{command: "backup", script: "#!/bin/sh\nD=/var\nS=\"${D}/www\"\nrsync -a $S /b", uses: "/var/www", needs: script},
		{command: script, script: "#!/bin/sh\nfor d in etc www; do tar cf /b/$d /var/$d; done", uses: "/var/www", needs: script},
		{command: script, script: "#!/bin/bash\nD=(\n/etc\n/var\n)\nrsync -x \"${D[@]}\" /b", uses: both, needs: script, hasObstacle: true},
		{command: script, script: "#!/bin/sh\n. /etc/list\ntar cf x $TOP/www", list: "TOP=/var", uses: "/var/www", needs: "/etc/list " + script},
		{command: "tar cf /b/x -T /etc/list", list: "/etc\n/var/www\n", uses: "/var/www", needs: "/etc/list"},
		{command: "restic backup -x $(cat /etc/list)", list: "/var\n", uses: both, needs: "/etc/list", hasObstacle: true},
		{command: "tar cf /b/x /var/www /etc/list", list: "127.0.0.1 a", uses: "/var/www"},
		{command: script, script: "#!/usr/bin/python3\ncopytree('/var/www', '/b')", uses: "/var/www", needs: script},
		{command: "rsync -a --exclude-from=/etc/list /var/www /b", list: "logs/", uses: "/var/www", needs: "/etc/list"},
		{command: "rsync -a --exclude-from /etc/list /etc /b", list: "/var/www", needs: "/etc/list"},
		{command: "rsync -a --include-from=/etc/list /var/www /b", list: "shop/", uses: "/var/www", needs: "/etc/list"},
		{command: "certbot -q renew", uses: "the certificates", needs: CertbotDir},

		{command: "df / /var"},
		{command: "cd / && run-parts --report /etc/cron.daily"},
		{command: "tar czf /backup-$DATE.tgz -C / etc"},
		{command: "rsync -a /etc /backup/$(date)/"},
		{command: "rsync -a other:/var/www/ /backup/"},
		{command: "cp /etc/passwd /var/"},
		{command: "rsync -a --exclude /var/www /etc /var/www2"},
		{command: "mysqldump --host=db.example.org shop"},
		{command: "pg_dump shop"},
		{command: "test ! -d /run/systemd/system && certbot renew"},
		{command: script, script: "#!/bin/sh\n# not /var/www\n" + script, needs: script},
	} {
		m := files{
			"/etc/cron.d/job": "30 2 * * * root " + c.command + "\n", script: c.script, "/etc/list": c.list,
			"/etc/passwd": "www-data:x:33:33::/var/www:/bin/false", CertbotDir + "/renewal/shop.conf": "version = 2",
		}
		j := Find(m, web, nil)[0]
		uses, needs := strings.Join(j.Uses, " "), strings.Join(j.Needs, " ")
		if uses != c.uses || needs != c.needs || (j.Obstacle != "") != c.hasObstacle {
			t.Errorf("%+v: uses %q, needs %q, obstacle %q", c, uses, needs, j.Obstacle)
		}
	}
}

const rootsCrontab = "MAILTO=me\n@daily  apt update\nTOP=/var\n30 2 * * *\ttar cf /b/x $TOP/www\nLATER=1\n"

func TestNamesAndSplit(t *testing.T) {
	m := files{
		"/etc/cron.d/backup.dpkg-old":   "@daily root ls /var/www\n",
		"/etc/cron.d/mixed":             "@daily root ls /var/www\n@daily root ls /etc\n",
		"/etc/cron.d/whole":             "@daily root ls /var/www\n",
		"/etc/cron.daily/backup":        "#!/bin/sh\nls /var/www\n",
		"/var/spool/cron/crontabs/anna": "@daily /root/private.sh\n",
		"/var/spool/cron/crontabs/bert": "@daily ls\n",
		"/var/spool/cron/crontabs/root": rootsCrontab,
		"/root/private.sh":              "#!/bin/sh\n",
	}
	timers := []Timer{
		{Name: "backup.timer", Active: true, UnitFiles: []string{"/etc/systemd/system/backup.timer"}, Script: "ls /var/www"},
		{Name: "unused.timer", UnitFiles: []string{"/etc/systemd/system/unused.timer"}, Script: "ls /var/www"},
	}
	var names []string
	for _, j := range Find(m, web, timers) {
		if (Setting{}).IsUnsettled(j) {
			names = append(names, j.Name)
		}
		if j.Name == "accounts" && j.Needs != nil {
			t.Errorf("a customer's crontab makes root copy %q", j.Needs)
		}
		if path.Base(j.Source) != "root" {
			continue
		}
		stays, moves := j.Split(rootsCrontab)
		if want := "MAILTO=me\nTOP=/var\n30 2 * * * root tar cf /b/x $TOP/www\n"; moves != want {
			t.Errorf("moves %q, want %q", moves, want)
		}
		if want := "MAILTO=me\n@daily  apt update\nTOP=/var\n# This job has moved to " + j.Name + ".\nLATER=1\n"; stays != want {
			t.Errorf("stays %q, want %q", stays, want)
		}
	}
	want := []string{
		"backup.timer", "/etc/cron.d/systole-web-from-mixed", "/etc/cron.d/whole", "accounts",
		"/etc/cron.d/systole-web-from-root-crontab", "/etc/cron.daily/backup",
	}
	if !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestJudge(t *testing.T) {
	const file = "/etc/cron.d/backup"
	job := Job{Name: file, Source: file, Uses: []string{"/var/www"}, Needs: []string{script}}
	timer := Job{Name: "b.timer", Source: "/etc/systemd/system/b.timer", Uses: job.Uses}
	enabled := timer
	enabled.Enabled = true
	follow, compared := []string{file, timer.Name}, []string{script}
	for name, c := range map[string]struct {
		job     Job
		service readiness.JobService
		want    readiness.Verdict
	}{
		"new":                {job, readiness.JobService{IsActive: true}, readiness.Faulty},
		"left on a standby":  {job, readiness.JobService{}, readiness.Faulty},
		"exempted":           {job, readiness.JobService{Except: []string{"/etc/cron.d/b*"}}, readiness.Passed},
		"follows":            {job, readiness.JobService{IsActive: true, Follow: follow, Compared: compared}, readiness.Passed},
		"has a new script":   {job, readiness.JobService{IsActive: true, Follow: follow}, readiness.Faulty},
		"also on a standby":  {job, readiness.JobService{Follow: follow, Compared: compared}, readiness.Faulty},
		"timer of a standby": {timer, readiness.JobService{Follow: follow}, readiness.Passed},
		"timer is enabled":   {enabled, readiness.JobService{IsActive: true, Follow: follow}, readiness.Faulty},
	} {
		c.service.Site = catalog.Site{Template: catalog.ServiceTemplate, Name: "web"}
		if f := Judge(c.service, "a", []Job{c.job}); f.Verdict != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, f.Verdict, f.Detail, c.want)
		}
	}
}

// After a split, each job line is in exactly one of the two tables.
func FuzzFind(f *testing.F) {
	f.Add(rootsCrontab, "")
	f.Add("* * * * * backup", "#!/bin/sh\nA=(`x $(y \"${B:-/var}\") `) 2>x\nfor d in /var/{a,www}; do sh -c 'tar c $d'; done\\")
	f.Fuzz(func(t *testing.T, table, text string) {
		count := func(text, owner string) (jobs int) {
			for _, line := range parseTable(text, owner) {
				if line.command != "" {
					jobs++
				}
			}
			return jobs
		}
		for _, j := range Find(files{"/var/spool/cron/crontabs/root": table, script: text}, web, nil) {
			if stays, moves := j.Split(table); count(stays, "root")+count(moves, "") != count(table, "root") {
				t.Errorf("%q was split into %q and %q", table, stays, moves)
			}
		}
	})
}
