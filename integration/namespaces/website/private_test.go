package website

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
)

// requests has a status and a file for each request. A script answers 202 if it runs.
func requests() string {
	var b strings.Builder
	for status, files := range map[string]string{
		"202": "index.php wp-admin/plugin-install.php wp-content/plugins/p/a.php",
		"200": `robots.txt .well-known/security.txt lib/prism.php.min.js api.yaml wp-content/uploads/Acme.Inc.PDF wp-content/uploads/wp-config.php-1.png
			wp-content/uploads/a.zip wp-content/uploads/talk.key wp-content/uploads/my.photos.mp4 wp-content/themes/t/theme.json
			wp-content/uploads/2026/01/talk.key ca.crt fullchain.pem .well-known/a.public-key.pem public.key id_rsa.pub monkey.txt lib/jquery.key.js key.png`,
		"202|403": "a.phtml a.phar off/a.php off/a.phtml none/a.php static/a.php",
		"403": `a.PHP a.Phtml a.php5 a.pht a.phps a.inc a.php.txt a.php_old wp-config.php~ wp-config.php.bak wp-config.old wp-config.txt
			.wp-config.php.swp .env .git/config .well-known/.a a.sql a.SQL.gz backup-2026.tar.gz error_log config/parameters.yml granted/a.sql
			key.pem certs/example.org.PEM cert.pem key.pem.1 certs/blog.key blog.key.txt a.p12 a.pfx a.jks AuthKey_1.p8 a.ppk a.ovpn key.der
			id_ed25519_deploy ssh_host_rsa_key deploy_key service-account.json private_key.json wp-content/uploads/key.pem wp-content/uploads/jwt/signing.key
			wp-content/uploads/private.key wp-content/uploads/2026/01/example.org.key
			id_rsa server.key docker-compose.yml wp-content/updraft/backup_1-db.gz
			wp-content/debug.log wp-content/a.sql.zip wp-content/uploads/p/a.php wp-content/uploads/a.phtml wp-content/uploads/a.phar
			wp-content/uploads/a.pHp wp-content/plugins/p/a.php.orig wp-admin/install.php wp-admin//install.php wp-admin/setup-config.php old/wp-admin/install.php`,
	} {
		for file := range strings.FieldsSeq(files) {
			b.WriteString(status + " " + file + "\n")
		}
	}
	return b.String()
}

func TestPrivateFilesAreRefused(t *testing.T) {
	for _, program := range []string{"apache2", "nginx", "php-fpm*"} {
		if found, _ := filepath.Glob("/usr/sbin/" + program); found == nil || os.Getuid() != 0 {
			t.Skip("needs root, Apache with mod_php, nginx and php-fpm")
		}
	}
	for _, c := range []struct{ server, answers, docroot, content string }{
		{"apache", "web=apache wordpress=/srv/wp", "/srv/wp", "/srv/site"},
		{"nginx", "web=nginx wordpress=/srv/wp", "/srv/wp", "/srv/site"},
		{"apache", "web=apache app=own", "/srv/site/www", ""},
		{"nginx", "web=nginx app=own webroot=public", "/srv/site/www/public", ""},
		{"ha-lamp", "web=nginx", "/srv/wordpress", ""},
		{"lvs-gfs2", "web=nginx", "/srv/wordpress", ""},
	} {
		t.Run(c.server, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
				"sh", "-e", "testdata/serve.sh", c.server, rendered(t, c.answers+" host=blog.example.org"), c.docroot, c.content)
			cmd.Stdin = strings.NewReader(requests())
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", c.answers, err, out)
			}
		})
	}
}

// rendered returns a directory with the files of lamp-pair.
func rendered(t *testing.T, words string) string {
	s := site{T: t}
	answers := form.Read(strings.ReplaceAll(words, " ", "\n"))
	made, err := lamp.Template.Render(answers, template.Cluster{}, "2026-01-01")
	if answers["edition"] != "" { // as an earlier release has made it
		made, err = lamp.Template.SiteOn(inspect.Machine{Answers: made.Answers.Text})
	}
	s.must(err)
	dir := t.TempDir()
	for _, f := range made.Rendered.Files {
		s.must(os.WriteFile(filepath.Join(dir, filepath.Base(f.Path)), []byte(f.Text), 0o644))
	}
	return dir
}
