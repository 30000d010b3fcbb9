package site

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/setup/template/lamp"
)

// treeOf makes a directory with files that all may read, each given as NAME or NAME=TEXT.
func treeOf(t *testing.T, files ...string) string {
	dir := t.TempDir()
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644), os.Chmod(path, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestWhatWouldBePublished(t *testing.T) {
	for _, c := range []struct{ root, files, want string }{
		{".", "public/index.php", "webroot=public,"},
		{".", "index.php,webroot/index.php", "webroot=webroot,"},
		{"public", "web/app.php", "webroot=web,"},
		{"public", "index.php", "webroot=.,"},
		{"public", "public/index.php,data/.htaccess=Deny from all", "<nil>"},
		{".", "index.php,b\xfcro/a.css", "<nil>"},
		{".", "index.php,public/a.css", "<nil>"},
		{".", "index.php,wp-config.php,web/index.php,wp-content/a/.htaccess=Deny from all", "<nil>"},
		{".", "index.php,data/.htaccess=<Files *>\nRequire all denied\n</Files>", "location ^~ /data/ "},
		{".", "index.php,closed/.htaccess=Deny from all,lib/.htaccess=<Files *.php>\nDeny from all\n</Files>", "<nil>"},
	} {
		s := Site{Dir: t.TempDir(), Setup: lamp.Setup{Nginx: true}, Served: lamp.Served{Root: c.root, Rules: "location ^~ /closed/ { return 403; }"}}
		if err := s.checkExposure(treeOf(t, strings.Split(c.files, ",")...)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestPasswordsAreHidden(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	dir := treeOf(t, accountFile+`={"password": "canary"}`, "outside", "www/wp-config.php~", "www/config/db.yml=pass: canary", "www/index.php")
	s := Site{Dir: dir, Setup: lamp.Setup{OwnApp: true, WebUser: me.Username}}
	if err := errors.Join(os.Symlink("../outside", dir+"/www/.env"), s.HidePasswords(t.Context())); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]fs.FileMode{"outside": 0o644, "www/index.php": 0o644, "www/wp-config.php~": 0o640, "www/config/db.yml": 0o640} {
		if info, _ := os.Stat(s.path(name)); info.Mode() != want {
			t.Errorf("%s has the mode %v, want %v", name, info.Mode(), want)
		}
	}
}

func FuzzDefaultPrefix(f *testing.F) {
	f.Add("$table_prefix = $_ENV['PREFIX'] ?? 'wp_';")
	f.Fuzz(func(t *testing.T, php string) {
		if prefix, _ := defaultPrefix(php); !strings.Contains(php, prefix) || strings.ContainsAny(prefix, `'"`) {
			t.Errorf("got the prefix %q", prefix)
		}
	})
}
