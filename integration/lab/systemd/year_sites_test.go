package systemd

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/webload"
)

// This file has the second table of the benchmark: web sites with visitors whose pages take a second.

var sites = []contestant{
	{"vip", "vip", apache, installVIPTemplate, systole},
	{"apache-alone", "www", apache, enable("apache2"), noCluster},
	{"lamp-pair", "lamp", lamp, installLAMPTemplate, systole},
	{"lamp-alone", "solo", lamp, installLAMPAlone, noCluster},
}

const (
	pagePath = "/wp-content/plugins/page.php"
	// writePage makes a page that takes ?s seconds. It needs the document root, and what else the page does.
	writePage = `install -D -m 644 /dev/stdin %s` + pagePath + ` <<< '<?php %s usleep(1e6 * ($_GET["s"] ?? 0)); echo gethostname();'`
	addVisit  = `(new mysqli("localhost", "visitor", "", "year"))->query("INSERT INTO visits VALUES ()");`
	makeTable = `mariadb -e 'CREATE DATABASE year; CREATE TABLE year.visits (id SERIAL); CREATE USER visitor@localhost; GRANT ALL ON year.* TO visitor@localhost'`
)

var (
	apache = phpSite(service{top: "vip", cloned: true, install: fmt.Sprintf(writePage, "/var/www/html", "") + "; systemctl enable --now apache2"})
	lamp   = phpSite(service{top: "site", database: true})

	oneSiteStart = map[*service]int{apache: 1, lamp: 1}

	readers = &webload.Crowd{URL: pagePath + "?s=1", PerSecond: 5, Pages: 2}
	rush    = &webload.Crowd{URL: pagePath, PerSecond: 45, Pages: 1, Linger: 10 * time.Second}
)

func phpSite(s service) *service {
	s.process, s.visitEvery = "apache2", 200*time.Millisecond
	s.request = func(ctx context.Context, address string) (string, error) { return getPage(ctx, address+pagePath) }
	s.starts = func(t *testing.T, p *pair) (n int) {
		for _, m := range p.machines {
			log, _ := os.ReadFile(filepath.Join(m.root, "var/log/apache2/error.log")) // a standby may have none
			n += strings.Count(string(log), "resuming normal operations")
		}
		return n
	}
	return &s
}

var siteEvents = []event{
	{name: "site is moved", crowd: readers, needs: (*pair).clustered, play: moveSite, starts: map[*service]int{lamp: 1}},
	{name: "drill", crowd: readers, needs: (*pair).clustered, play: drill, starts: map[*service]int{lamp: 2}},
	{name: "active machine reboots", crowd: readers, play: func(t *testing.T, p *pair) { rebootCleanly(t, p.active) }, starts: oneSiteStart},
	{name: "rush for 20 s", crowd: rush, play: func(*testing.T, *pair) { time.Sleep(20*time.Second - warmUp) }, endsCrowd: true},
	{name: "backup locks a table for 90 s", crowd: readers, needs: (*pair).hasDatabase, play: lockTable, interrupts: true},
	{name: "web server hangs for good", crowd: readers, play: signalServer("STOP"), repair: reviveServer, interrupts: true, starts: oneSiteStart},
	{name: "database hangs for good", crowd: readers, needs: (*pair).hasDatabase, interrupts: true,
		play:   func(t *testing.T, p *pair) { run(t, p.active, "kill -STOP $(pgrep --exact mariadbd)") },
		repair: func(t *testing.T, p *pair) { revive(t, p, "mariadbd") }},
}

// installLAMPTemplate puts a bind mount in the place of the NFS export, which a container cannot mount.
func installLAMPTemplate(t *testing.T, p *pair) {
	nfs, err := net.Listen("tcp", "10.77.0.1:2049")
	must(t, err)
	defer nfs.Close()
	installSystole(t, p)
	p.onBoth(t, `printf '#!/bin/sh\nexec mount --bind /srv/export /srv/site\n' >/usr/sbin/mount.nfs`)
	a, b := p.machines[0], p.machines[1]
	poll(t, a, p.expand(bothOnline))
	run(t, a, "mkdir /srv/export; crm configure property stop-all-resources=true")
	// It fails, because the site may not start yet.
	t.Log(try(t, a, "crm template lamp-pair --apply --yes web=apache storage=10.77.0.1:/site address="+p.address))
	run(t, b, `crm -F resource param data set fstype none; crm -F resource param data set options bind; crm -F resource param data set device /srv/export
		crm -w configure property stop-all-resources=false`)
	p.onBoth(t, "mountpoint /srv/site || exit 0; "+makeTable+"; "+fmt.Sprintf(writePage, "/srv/site", addVisit))
}

func installLAMPAlone(t *testing.T, p *pair) {
	enable("apache2 mariadb")(t, p)
	p.onBoth(t, makeTable+"; "+fmt.Sprintf(writePage, "/var/www/html", addVisit))
}

func moveSite(t *testing.T, p *pair) {
	run(t, p.active, fmt.Sprintf("crm -w resource move %[1]s %[2]s; crm -w resource clear %[1]s", p.service.top, p.idle.name))
}

func drill(t *testing.T, p *pair) { run(t, p.active, "crm cluster drill --yes") }

func lockTable(t *testing.T, p *pair) {
	if _, err := try(t, p.active, "mariadb year -e 'LOCK TABLES visits READ; DO SLEEP(90); UNLOCK TABLES'"); err != nil {
		t.Log(err)
		p.remark = ", backup lost"
	}
}
