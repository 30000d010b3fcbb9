package site

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/crm/setup/template/lamp"
)

// world is an own site with a real MariaDB. It stands in for the cluster.
type world struct {
	*testing.T
	Site
	db      server
	stopped bool
	stops   int
}

func (w *world) StopWeb(context.Context) error {
	w.stopped = true
	w.stops++
	return nil
}

func (w *world) StartWeb(context.Context) error {
	w.stopped = false
	return nil
}

func (*world) ReloadWeb(context.Context) error      { return errors.ErrUnsupported }
func (*world) SetURL(context.Context, string) error { return errors.ErrUnsupported }

func newWorld(t *testing.T) *world { return newWorldWith(t, "/usr/sbin/mariadbd") }

func newWorldWith(t *testing.T, program string) *world {
	if !exists(program) || os.Getuid() != 0 {
		t.Skip("needs root and the package mariadb-server")
	}
	t.Setenv("TMPDIR", t.TempDir())
	w := &world{T: t}
	w.Site = Site{
		Setup: lamp.Setup{OwnApp: true, WebUser: "www-data", Database: program, Address: "192.0.2.1", Names: []string{"blog.example"}},
		Dir:   t.TempDir(), Socket: filepath.Join(t.TempDir(), "s"), Root: Account{User: "root"}, Cluster: w, Notify: func(text string) { t.Log(text) },
	}
	options := []string{"--no-defaults", "--user=root", "--datadir=" + w.path(databaseDir), "--loose-innodb-log-file-size=8M"}
	install := exec.Command("mariadb-install-db", append(options, "--skip-test-db")...)
	if w.MySQL = filepath.Base(program) == "mysqld"; w.MySQL {
		options = append(options, "--mysqlx=OFF", "--skip-log-bin")
		install = exec.Command(program, append(options, "--initialize-insecure")...)
	}
	w.must(run(install))
	mariadb := exec.CommandContext(t.Context(), program, append(options, "--skip-networking", "--socket="+w.Socket)...)
	w.must(mariadb.Start())
	t.Cleanup(func() { _ = mariadb.Wait() }) // it is killed
	var err error
	for range 600 {
		<-time.After(100 * time.Millisecond)
		w.db, err = w.connect(t.Context())
		if err == nil {
			break
		}
	}
	w.must(err)
	t.Cleanup(func() { w.db.Close() })
	return w
}

func (w *world) must(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatal(err)
	}
}

const (
	config = `<?php define('DB_NAME', 'my-blog'); define('DB_USER', 'me'); define('DB_PASSWORD', 'it\'s'); $table_prefix = 'x_';`
	tables = "USE elsewhere;\nCREATE TABLE x_options (option_name CHAR(9), option_value CHAR(99)) ENGINE=MyISAM ROW_FORMAT=FIXED;\n" +
		"CREATE TABLE x_posts (post_content TEXT) ENGINE=Aria;\nCREATE DEFINER=`gone`@`%` VIEW shown AS SELECT * FROM `my-blog`.x_posts;" + coreTables + "\n"
	coreTables = "CREATE TABLE x_users SELECT 1 id; CREATE VIEW x_usermeta AS SELECT 1; CREATE VIEW x_commentmeta AS SELECT 1; " +
		"CREATE VIEW x_comments AS SELECT 1; CREATE VIEW x_postmeta AS SELECT 1; CREATE VIEW x_terms AS SELECT 1; " +
		"CREATE VIEW x_term_relationships AS SELECT 1; CREATE VIEW x_term_taxonomy AS SELECT 1;"
	installed = tables + "INSERT INTO x_options VALUES ('siteurl', 'http://blog.example');\n"
)

func computed(prefix string) string { return strings.Replace(config, "'x_'", prefix, 1) }

// bring imports a site whose index.php and whose only post have some text.
func (w *world) bring(text, config, dump string) error {
	return w.bringWithin(w.Context(), text, config, dump)
}

func (w *world) bringWithin(ctx context.Context, text, config, dump string) error {
	dir, file := w.TempDir(), filepath.Join(w.TempDir(), "dump")
	w.must(os.WriteFile(dir+"/index.php", []byte(text), 0o644), os.WriteFile(dir+"/wp-config.php", []byte(config), 0o600),
		os.WriteFile(file, []byte(dump+"INSERT INTO x_posts VALUES ('"+text+"');"), 0o600))
	return w.Import(ctx, dir, file, Account{})
}

func (w *world) query(query string) string {
	values, err := w.db.column(w.Context(), query)
	w.must(err)
	return strings.Join(values, " ")
}

func (w *world) wantRows(query, want string) {
	w.Helper()
	if got := w.query(query); got != want {
		w.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func (w *world) serves(want string) {
	w.Helper()
	page, err := os.ReadFile(w.path(ownDir, "index.php"))
	if post := w.query("SELECT * FROM `my-blog`.shown"); string(page) != want || post != want || w.stopped {
		w.Errorf("the file has %q (%v) and the database %q, want %q; stopped: %v", page, err, post, want, w.stopped)
	}
}

// interrupts signals an import during its trial, and one that has begun to replace the site. Both leave the text that
// it has.
func (w *world) interrupts(text string) {
	once := func(running string) context.Context {
		ctx, cancel := context.WithCancel(w.Context())
		go func() {
			defer cancel()
			for found := []string(nil); found == nil && ctx.Err() == nil; <-time.After(10 * time.Millisecond) {
				found, _ = w.db.column(ctx, "SELECT id FROM information_schema.processlist WHERE CONCAT(db, ' ', info) LIKE ?", running)
			}
		}()
		return ctx
	}
	began, stops := time.Now(), w.stops
	err := w.bringWithin(once(scratch+" INSERT%"), "bad", config, tables+"INSERT INTO x_users SELECT BENCHMARK(1e12, MD5(1));")
	left := w.query("SHOW DATABASES LIKE '" + scratch + "'")
	if !errors.Is(err, context.Canceled) || left != "" || exists(w.path(incomingDir)) || time.Since(began) > time.Minute {
		w.Errorf("after %v: %v; left is %q", time.Since(began), err, left)
	}
	w.serves(text)
	w.must(w.bringWithin(once("my-blog DO%"), text, config, tables+"DO SLEEP(0.5);"))
	w.serves(text)
	w.stops = stops
}

func TestReplace(t *testing.T) {
	w := newWorld(t)
	const first = "Grüße 𝄞 http://192.0.2.1/a http://192.0.2.10/b"
	w.must(w.bring(first, config, tables))
	w.serves(first)
	if engines := w.query("SELECT engine FROM information_schema.tables WHERE table_schema = 'my-blog' AND engine > ''"); engines != "InnoDB InnoDB InnoDB" {
		t.Errorf("the engines are %s", engines)
	}
	w.interrupts(first)
	archive, cut := filepath.Join(t.TempDir(), "whole"), filepath.Join(t.TempDir(), "cut")
	w.must(os.Symlink("old", w.path(tlsDir)), w.Backup(t.Context(), archive), os.Remove(w.path(tlsDir)), os.Symlink("renewed", w.path(tlsDir)))
	whole, err := os.ReadFile(archive)
	w.must(err, os.WriteFile(cut, whole[:len(whole)-9], 0o600))

	for want, err := range map[string]error{
		"at line 5":             w.bring("bad", config, tables+"nonsense;"),
		"denied":                w.bring("bad", config, tables+"DELETE FROM mysql.db;"),
		"no table y_options":    w.bring("bad", strings.Replace(config, "x_", "y_", 1), tables),
		"lacks x_terms":         w.bring("bad", config, tables+"DROP VIEW x_terms;"),
		"x_users is empty":      w.bring("bad", config, tables+"DELETE FROM x_users;"),
		"set DB_HOST":           w.bring("bad", config+"define('DB_HOST', 'db.example');", tables),
		"--db-name":             w.bring("bad", "", tables),
		"no site in wp_options": w.bring("bad", computed("getenv_docker('WORDPRESS_TABLE_PREFIX', 'wp_')"), installed),
		"computes its table":    w.bring("bad", computed("prefix()"), installed),
		"is not installed":      w.bring("bad", computed("prefix()"), tables),
		"is damaged":            w.Restore(t.Context(), cut),
		"would be lost":         w.Backup(t.Context(), w.path("backup")),
	} {
		if !strings.Contains(fmt.Sprint(err), want) || w.stops != 1 {
			t.Errorf("got %v, want %q; the site was stopped %d times", err, want, w.stops)
		}
	}
	w.serves(first)

	w.must(w.bring("second", computed("getenv('PREFIX') ?: 'x_'"), installed))
	w.serves("second")
	kept := func() []string {
		dirs, _ := filepath.Glob(w.path(previousPrefix + "*"))
		return dirs
	}
	for _, dir := range kept() {
		w.must(os.RemoveAll(dir))
	}
	w.must(w.Restore(t.Context(), archive))
	if page, _ := os.ReadFile(w.path(ownDir, "index.php")); string(page) != first {
		t.Errorf("after a restore the file has %q", page)
	}
	if certificate, _ := os.Readlink(w.path(tlsDir)); certificate != "renewed" {
		t.Errorf("after a restore the certificate is %q", certificate)
	}
	if got := w.query("SELECT * FROM `my-blog`.shown"); got != "Grüße 𝄞 https://blog.example/a http://192.0.2.10/b" {
		t.Errorf("with HTTPS the post is %q", got)
	}
	w.must(w.Restore(t.Context(), kept()[0]))
	w.serves("second")

	account := `{"database": "my-blog", "user": "me"}`
	for want, files := range map[string][]string{
		"lacks x_options": {"www/index.php", "www/wp-load.php", "www/wp-config.php=" + config},
		"webroot=web":     {"www/web/index.php"},
	} {
		backup := treeOf(t, append(files, accountFile+"="+account, dumpFile+"=--\n-- Dumping data\nCREATE TABLE `other` (\n-- Dump completed\n")...)
		if err := w.Restore(t.Context(), backup); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a restore of %s: got %v, want %q", files, err, want)
		}
	}
}
