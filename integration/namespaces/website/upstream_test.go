package website

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"systole/integration/lab/editor"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

const (
	update = "crm template lamp-pair --update --yes "
	// PHP takes up to 3 s to notice a changed file.
	writeSettings = "cat > /srv/site/settings.php <<'END'\n" + editor.Settings + "END\n"
)

// fetchArchive must be called once before the test enters its namespaces, which have no way out.
func fetchArchive() (string, error) {
	fetch := exec.Command("../../wordpress-archive")
	fetch.Stderr = os.Stderr
	path, err := fetch.Output()
	return strings.TrimSpace(string(path)), err
}

func eachServer(t *testing.T, test func(s *site, web string)) {
	if !wanted {
		t.Skip("a long test: make long runs it")
	}
	for _, web := range []string{"apache", "nginx"} {
		t.Run(web, func(t *testing.T) { test(begin(t), web) })
	}
}

// serveArchive returns the URL of upstream's WordPress.
func (s *site) serveArchive() string {
	path, err := fetchArchive()
	s.must(err)
	port, err := net.Listen("tcp", netlab.ClientPrefix.Addr().String()+":0")
	s.must(err)
	s.Cleanup(func() { port.Close() })
	go http.Serve(port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, path) }))
	return "http://" + port.Addr().String() + "/latest"
}

func (s *site) login() *editor.Editor {
	owner := editor.New(url, editor.Account{User: "admin", Password: s.sh(s.Nodes[0], "crm resource secret get wordpress admin_password")}, waitTimeout)
	s.must(owner.Login(s.Context()))
	return owner
}

// says runs a script that may fail.
func (s *site) says(n *netlab.Node, script, want string) {
	s.Helper()
	if got, err := s.try(n, "exec 2>&1\n"+script); !strings.Contains(got, want) {
		s.Fatalf("%s: %v; want %q in:\n%s", script, err, want, got)
	}
}

// checkUpstream asks WordPress, as the cron timer runs it, whether it could update itself.
func (s *site) checkUpstream() {
	s.Helper()
	s.says(s.active(), `cd /srv/site/www; stat -c '%a %U' wp-config.php
		curl -so /dev/null -w '%{http_code}\n' `+url+`/wp-admin/install.php
		setpriv --reuid=www-data --regid=www-data --clear-groups php -r 'define("DOING_CRON", true); require "wp-load.php";
			require "wp-admin/includes/admin.php"; require "wp-admin/includes/class-wp-upgrader.php";
			echo json_encode([substr($wp_version, 0, 3), get_option("db_version") == $wp_db_version, get_filesystem_method(), is_writable("wp-includes/version.php"),
				wp_is_auto_update_enabled_for_type("plugin"), Core_Upgrader::should_update_to_version("6.8.999")]);'`,
		"640 www-data\n403\n"+`["6.8",true,"direct",true,true,true]`)
}

func TestNewUpstreamSite(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		for _, n := range s.Nodes {
			s.sh(n, "mount -t tmpfs none /usr/share/wordpress")
		}
		s.apply(web, "archive="+s.serveArchive(), "title='Our blog'")
		s.sh(s.active(), writeSettings+`sed -i "/Your own settings/a require '/srv/site/settings.php';" /srv/site/www/wp-config.php; sleep 3`)
		s.checkUpstream()
		s.says(s.active(), "mariadb -Ne 'SELECT @@have_ssl, @@ssl_cert'", "YES\t/srv/site/mysql/systole-tls.pem")
		s.sh(s.active(), "crm health --check; rm /srv/site/mysql/systole-tls.*; crm -w resource restart db; crm health --check")
		owner := s.login()
		s.must(owner.Customise(s.Context()), owner.VerifyCustomised(s.Context()))
		s.sh(s.active(), "crm site backup /tmp/site.tar.gz")
		s.rename()
	})
}

// rename gives the site a name and HTTPS, which the restore of an older backup must keep.
func (s *site) rename() {
	active := s.active()
	login := func(url string) {
		s.Helper()
		s.says(active, "curl -sk --connect-to ::127.0.0.1: "+url+"/wp-login.php", `action="`+url+`/wp-login.php"`)
	}
	s.sh(active, update+"host=blog.example.org")
	s.sh(nscluster.Other(s.Nodes, active), update)
	login("http://blog.example.org")
	s.sh(active, `cd /tmp; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=blog -addext subjectAltName=DNS:blog.example.org -keyout key -out chain
		crm site https --certificate chain --key key`)
	login("https://blog.example.org")
	s.sh(active, "crm site restore --yes /tmp/site.tar.gz")
	login("https://blog.example.org")
}

func TestConversion(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		s.apply(web)
		ctx := s.Context()
		first := s.active()
		second := nscluster.Other(s.Nodes, first)
		s.sh(first, writeSettings+"sleep 3")
		owner := s.login()
		s.must(owner.Customise(ctx))
		s.sh(first, `echo "header('X-Setting: mine');" >> /srv/site/settings.php; echo '# mine' >> /srv/site/.htaccess
			crm site backup `+disks+`/old.tar.gz; crm site restore --yes `+disks+`/old.tar.gz
			cd /tmp; curl -so whole `+s.serveArchive())
		kept := func() {
			s.Helper()
			_, err := owner.Post(ctx, "Still logged in", "text", 0)
			s.must(err, owner.VerifyCustomised(ctx))
			s.says(s.active(), "grep -q mine /srv/site/www/.htaccess; curl -sI "+url, "X-Setting: mine")
		}
		s.refuseArchives(first)
		if web == "nginx" { // by way of a copy of the package
			s.sh(first, update+"app=own")
		} else {
			s.failHalfway(first)
		}
		kept()
		s.Logf("the longest outage: %.1f s", s.outageDuring(func() { s.sh(first, "cd /tmp; "+update+"app=upstream archive=whole") }).Seconds())
		s.checkUpstream()

		s.sh(first, "crm -w resource move site "+second.Name+"; crm -w resource clear site; ! mountpoint /srv/site")
		kept()
		s.says(second, update, "is up to date")
		s.login()
		for _, backup := range []string{"/srv/site/previous-*", disks + "/old.tar.gz"} {
			s.sh(second, "crm site restore --yes "+backup)
			s.checkUpstream()
			kept()
		}
		s.sh(second, "until crm health --check; do sleep 1; done")
	})
}

func (s *site) refuseArchives(active *netlab.Node) {
	s.sh(active, `cd /tmp; head -c 100000 whole > half
		mkdir -p old/wp-includes old/wp-admin/includes; cd old; touch index.php wp-load.php wp-settings.php wp-login.php wp-admin/includes/upgrade.php
		echo "\$wp_version = '5.10';" > wp-includes/version.php; tar czf ../older .`)
	for archive, want := range map[string]string{"half": "cannot be unpacked", "older": "already runs 6.", "absent": "cannot be read"} {
		s.says(active, update+"app=upstream archive=/tmp/"+archive, want)
	}
	s.sh(active, "test ! -e /srv/site/www; ! grep /srv/site/www /etc/*/*/systole-site.conf")
}

// failHalfway has a plugin that works only with the distribution's WordPress.
func (s *site) failHalfway(active *netlab.Node) {
	const plugins = "/srv/site/wp-content/mu-plugins"
	s.sh(active, "mkdir -p "+plugins+`; echo '<?php ABSPATH == "/usr/share/wordpress/" || removed_function();' > `+plugins+"/old.php")
	s.says(active, update+"app=upstream archive=/tmp/whole", "removed_function")
	s.sh(active, "curl -sf "+url+"; rm "+plugins+"/old.php")
}

// outageDuring returns the longest time between two answers from WordPress.
func (s *site) outageDuring(change func()) time.Duration {
	var answers editor.Gauge
	visitor := editor.New(url, editor.Account{}, time.Second)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			if _, err := visitor.Read(s.Context(), "/wp-login.php"); err == nil {
				answers.Mark()
			}
			select {
			case <-done:
				return
			case <-time.After(200 * time.Millisecond):
			}
		}
	}()
	began := time.Now()
	change()
	return answers.Outage(began, time.Now())
}
