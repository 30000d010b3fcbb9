package website

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

const (
	disks       = "/mnt" // only the lab sees what is mounted there
	waitTimeout = 3 * time.Minute
	trials      = 4
)

var (
	wanted = os.Getenv("SYSTOLE_LONG") != ""
	url    = "http://" + nscluster.VIP.Addr().String()
)

func TestMain(m *testing.M) {
	if !wanted {
		os.Exit(m.Run())
	}
	if _, err := fetchArchive(); err != nil {
		os.Exit(1)
	}
	nscluster.Main(m)
}

func TestSite(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		s.apply(web)
		s.update(web)
		s.checkPages()
		s.measureFailovers()
		s.checkModules()
		s.bringApplication()
		s.bringFramework()
	})
}

type site struct {
	*testing.T
	*nscluster.Cluster
}

func begin(t *testing.T) *site {
	s := &site{T: t}
	s.must(syscall.Mount("disks", disks, "tmpfs", 0, "mode=755"))
	t.Cleanup(func() { s.must(syscall.Unmount(disks, syscall.MNT_DETACH)) })
	s.must(nscluster.CopySystem(disks+"/a"), nscluster.CopySystem(disks+"/b"), os.Mkdir(disks+"/site", 0o755))
	booted := func(n *netlab.Node) error {
		_, err := s.try(n, nscluster.MountSystem(n)+"mount -t tmpfs -o mode=755 srv /srv; mkdir /srv/site")
		return err
	}
	var err error
	s.Cluster, err = nscluster.Start(t.Context(), nscluster.Options{Dir: disks, Bin: nscluster.Bin(), Own: true, Nodes: 2, DetectWithin: 2 * time.Second, Booted: booted})
	s.must(err)
	t.Cleanup(s.Lab.Close)
	return s
}

func (s *site) must(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

func (s *site) try(n *netlab.Node, script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
	defer cancel()
	out, err := n.Run(ctx, nscluster.Env(n.Dir+"/bin", n.Dir), "/bin/sh", "-ec", "cd /\n"+script)
	return strings.TrimSpace(out), err
}

func (s *site) sh(n *netlab.Node, script string) string {
	s.Helper()
	out, err := s.try(n, script)
	if err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
	return out
}

func (s *site) until(try func() error) {
	s.Helper()
	if err := waittest.Succeeds(waitTimeout, 10*time.Millisecond, try); err != nil {
		s.Fatal(err)
	}
}

// apply runs the template for an NFS server that only answers at its port. Nothing starts until a bind mount has taken its place.
func (s *site) apply(web string, answers ...string) {
	server := netlab.ClientPrefix.Addr().String()
	port, err := net.Listen("tcp", server+":2049")
	s.must(err)
	defer port.Close()
	for _, n := range s.Nodes {
		s.sh(n, `printf '#!/bin/sh\nexec mount --bind `+disks+`/site /srv/site\n' > /usr/sbin/mount.nfs; : > /etc/resolv.conf`)
	}
	s.sh(s.Nodes[0], fmt.Sprintf(`crm configure property stop-all-resources=true
		crm template lamp-pair --apply --yes web=%s address=%s storage=%s:/site %s || crm configure show site`, web, nscluster.VIP.Addr(), server, strings.Join(answers, " ")))
	s.sh(s.Nodes[1], `crm -F resource param data set fstype none
		crm -F resource param data set options bind
		crm -F resource param data set device `+disks+`/site
		crm -w configure property stop-all-resources=false`)
	s.sh(s.Nodes[0], "crm template lamp-pair --yes 2>&1 | grep 'do not load this script'")
}

func (s *site) active() *netlab.Node {
	for _, n := range s.Nodes {
		if _, err := s.try(n, "mountpoint /srv/site"); err == nil {
			return n
		}
	}
	s.Fatal(s.sh(s.Nodes[0], "crm status"))
	return nil
}

// update makes the site as release 1.1.0 did, and follows the advice of crm health.
func (s *site) update(web string) {
	former, err := os.ReadFile(rendered(s.T, fmt.Sprintf("edition=2 web=%s address=%s", web, nscluster.VIP.Addr())) + "/systole-site.conf")
	s.must(err, os.WriteFile(disks+"/former.conf", former, 0o644))
	for _, n := range s.Nodes {
		s.sh(n, "cp "+disks+"/former.conf /etc/"+web+"*/*/systole-site.conf; sed -i 's/^edition=.*/edition=2/' /etc/systole/templates/lamp-pair")
	}
	active := s.active()
	s.sh(active, "crm resource meta site delete template-edition; crm resource reload web")
	s.sh(active, "until crm health | grep 'lamp-pair --update'; do sleep 1; done; crm template lamp-pair --update --yes")
	s.sh(nscluster.Other(s.Nodes, active), "crm template lamp-pair --update --yes")
}

func (s *site) checkPages() {
	active := s.active()
	s.sh(active, `cd /srv/site/wp-content
		for dir in vault uploads/shop uploads/2026/01/closed plugins/mine/logs; do mkdir -p $dir/below; echo 'deny from all' > $dir/.htaccess; done
		touch vault/a.zip vault/below/a.zip uploads/shop/below/a.png uploads/2026/01/closed/a.pdf plugins/mine/logs/below/a.log uploads/2026/01/a.png
		echo 'Options -Indexes' > uploads/.htaccess
		echo '<?php http_response_code(202);' | tee uploads/a.php plugins/mine/a.php`)
	for path, want := range map[string]string{
		"/":                         "200",
		"/wp-admin":                 "301",
		"/wp-admin/":                "302",
		"/wp-admin/install.php":     "403",
		"/.htaccess":                "403",
		"/wp-content/uploads/2026/": "403",

		"/wp-content/uploads/2026/01/a.png":           "200",
		"/wp-content/plugins/akismet/_inc/akismet.js": "200",
		"/wp-content/plugins/mine/a.php":              "202",
		"/wp-content/uploads/a.php":                   "403",
		"/wp-content/vault/a.zip":                     "403",
		"/wp-content//vault/below/a.zip":              "403",
		"/wp-content/uploads/shop/below/a.png":        "403",
		"/wp-content/uploads/2026/01/closed/a.pdf":    "403",
		"/wp-content/plugins/mine/logs/below/a.log":   "403",
	} {
		if got := s.sh(active, "curl -so /dev/null -w '%{http_code}' "+url+path); !strings.Contains(want, got) {
			s.Errorf("%s: status %s, want %s", path, got, want)
		}
	}
}

// measureFailovers cuts the active machine's power. The clock starts with the confirmation that it is off.
func (s *site) measureFailovers() {
	ctx := s.Context()
	writer := s.login()
	for trial := range trials {
		active := s.active()
		standby := nscluster.Other(s.Nodes, active)
		s.sh(standby, "until crm health; do sleep 1; done")
		active.PowerCut()
		s.sh(standby, "until crm cluster status | grep 'stonith_admin --confirm'; do sleep 0.2; done; sleep 2; ln -sf $(command -v crm) /tmp/stonith_admin")
		proof := time.Now()
		s.sh(standby, "/tmp/stonith_admin --confirm "+active.Name)
		s.until(connect)
		reachable := time.Since(proof)
		s.until(func() error { return writer.Comment(ctx, 1, fmt.Sprint("after failover ", trial)) })
		s.Logf("after the proof: the address in %.2f s, the first write in %.2f s", reachable.Seconds(), time.Since(proof).Seconds())
		s.must(s.Boot(active), s.AwaitOnline(ctx))
	}
}

// checkModules gives only the active machine a PHP module. Copying the link to it must not silence the warning.
func (s *site) checkModules() {
	s.sh(s.active(), `until crm health --check; do sleep 1; done
		touch $(echo /etc/php/*/mods-available)/extra.ini
		phpenmod extra
		crm health --check | grep extra.ini
		crm cluster copy --yes 2>&1 | grep 'undone.*module extra is enabled but not installed'
		crm health --check | grep extra.ini`)
}

// bringApplication replaces the running WordPress with another PHP application, first with a broken one.
func (s *site) bringApplication() {
	active := s.active()
	s.sh(active, "crm template lamp-pair --update --yes app=own")
	s.sh(nscluster.Other(s.Nodes, active), "crm template lamp-pair --update --yes")
	s.sh(active, "curl -sL "+url+"/?p=1 | grep 'Hello world'")
	got := s.sh(active, `cd /tmp; mkdir shop; touch shop/.env
		echo 'CREATE TABLE goods SELECT "tea" AS name;' > shop.sql
		echo '<?php echo (new mysqli("127.0.0.1", "seller", "right", "shop"))->query("SELECT * FROM goods")->fetch_row()[0];' > shop/index.php
		echo '<?php echo $_SERVER["PATH_INFO"];' > shop/file.php
		for password in wrong right; do echo $password | crm site import --yes --db-name shop --db-user seller shop shop.sql 2>&1 || echo "$password has failed"; done
		curl -s `+url+`/ `+url+`/file.php/a/b `+url+`/.env`)
	for _, want := range []string{"status 500", "wrong has failed", "imported and running.\ntea/a/b", "403 Forbidden"} {
		if !strings.Contains(got, want) {
			s.Errorf("want %q in:\n%s", want, got)
		}
	}
}

// bringFramework imports an application that is served from a subdirectory.
func (s *site) bringFramework() {
	const bring = "cd /tmp; echo right | crm site import --yes --db-name shop --db-user seller framework shop.sql 2>&1"
	active := s.active()
	s.sh(active, "cd /tmp; mkdir framework; mv shop framework/public; echo private > framework/notes.txt; "+bring+" | grep webroot=public")
	s.sh(active, `chmod 644 /srv/site/www/index.php
		crm template lamp-pair --update --yes webroot=public
		stat -c %a /srv/site/www/index.php | grep 640`)
	s.sh(nscluster.Other(s.Nodes, active), "crm template lamp-pair --update --yes")
	got := s.sh(active, bring+"; curl -s "+url+"/notes.txt; stat -c ' %a' /srv/site/www/public/index.php")
	if want := "imported and running.\ntea 640"; !strings.HasSuffix(got, want) {
		s.Errorf("want %q at the end of:\n%s", want, got)
	}
}

func connect() error {
	conn, err := net.DialTimeout("tcp", nscluster.VIP.Addr().String()+":80", 20*time.Millisecond)
	if err != nil {
		return err
	}
	return conn.Close()
}
