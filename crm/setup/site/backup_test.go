package site

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/crm/view/sitebackup"
)

func (w *world) sql(statements string) {
	w.Helper()
	for statement := range strings.SplitSeq(statements, ";") {
		w.must(w.db.exec(w.Context(), statement))
	}
}

func (w *world) refuses(err error, want string) {
	w.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		w.Errorf("got %v, want %q", err, want)
	}
}

// answer is what an account gets for a query.
func (w *world) answer(as Account, query string) string {
	out, _ := w.client(w.Context(), "mysql", "mariadb", as, "-Ne", query).CombinedOutput()
	return strings.TrimSpace(string(out))
}

func TestEveryDatabaseComesBack(t *testing.T) {
	t.Run("MariaDB", func(t *testing.T) { newWorld(t).losesAndRestores("SET DEFAULT ROLE clerks FOR seller@localhost") })
	if dir := os.Getenv("SYSTOLE_MYSQL"); dir != "" {
		t.Run("MySQL", func(t *testing.T) {
			newWorldWith(t, dir+"/bin/mysqld").losesAndRestores("SET DEFAULT ROLE clerks TO seller@localhost")
		})
	}
}

func (w *world) losesAndRestores(setDefaultRole string) {
	ctx, archive := w.Context(), w.TempDir()+"/backup"
	w.must(w.bring("blog", config, strings.Replace(tables, "Aria", "MyISAM", 1)), os.Mkdir(w.path("shop"), 0o755))
	w.sql("SET GLOBAL max_allowed_packet = 1048576")
	w.sql("CREATE TABLE `my-blog`.files (data LONGBLOB); INSERT INTO `my-blog`.files VALUES (REPEAT('x', 900000));" + `
		CREATE DATABASE shop; CREATE TABLE shop.orders SELECT 'tea' goods; CREATE DATABASE reports; CREATE VIEW reports.sold AS SELECT * FROM shop.orders;
		CREATE ROLE clerks; GRANT SELECT ON reports.sold TO clerks; CREATE USER seller@localhost IDENTIFIED BY 'it''s'; GRANT clerks TO seller@localhost;
		CREATE TABLE shop.gone (a INT); GRANT SELECT ON shop.gone TO seller@localhost; DROP TABLE shop.gone;
		GRANT SELECT ON shop.* TO me@localhost; ALTER USER me@localhost IDENTIFIED BY 'of another cluster';` + setDefaultRole)
	w.sql("CREATE DATABASE `a.b`; CREATE TABLE `a.b`.t (a INT); CREATE VIEW `a.b`.stale AS SELECT a FROM `a.b`.t;" +
		"CREATE VIEW `my-blog`.stale AS SELECT a FROM `a.b`.stale; DROP TABLE `a.b`.t")
	limit := w.query("SELECT @@global.max_allowed_packet")
	w.must(w.Backup(ctx, archive), os.Remove(w.path("shop")))
	w.sql("UPDATE shop.orders SET goods = 'jam'; DROP DATABASE reports; DROP DATABASE `my-blog`; DROP USER seller@localhost, me@localhost; DROP ROLE clerks")

	only, dry := w.Site, w.Site
	only.Scope.OnlySite, dry.DryRun = true, true
	w.must(dry.Restore(ctx, archive), only.Restore(ctx, archive))
	w.serves("blog")
	if got := w.query("SELECT * FROM shop.orders"); got != "jam" || exists(w.path("shop")) || w.stops != 2 {
		w.Errorf("the shop has %q, and its directory: %v; %d stops", got, exists(w.path("shop")), w.stops)
	}

	all := w.Site
	all.Scope.All = true
	w.must(all.Restore(ctx, archive))
	got := strings.Join([]string{
		w.answer(Account{User: "seller", Password: "it's"}, "SELECT * FROM reports.sold"),
		w.answer(Account{User: "me", Password: "it's"}, "SELECT * FROM shop.orders"),
		w.query("SELECT LENGTH(data) FROM `my-blog`.files"), w.query("SELECT @@global.max_allowed_packet"),
	}, " ")
	if want := "tea tea 900000 " + limit; got != want {
		w.Errorf("got %q, want %q", got, want)
	}

	replaced, _ := filepath.Glob(w.path(previousPrefix+"*", othersFile))
	w.must(all.Restore(ctx, filepath.Dir(replaced[0])), os.Truncate(replaced[0], 1000))
	if got := w.query("SELECT * FROM shop.orders"); got != "jam" {
		w.Errorf("after going back, the shop has %q", got)
	}
	w.refuses(w.Restore(ctx, filepath.Dir(replaced[0])), "incomplete")
}

func TestAHostedSiteIsImportedAndBackedUp(t *testing.T) {
	w := newWorld(t)
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	w.must(archive.AddFS(os.DirFS(treeOf(t, "__MACOSX/._a.sql", "a.sql="+tables+"INSERT INTO x_posts VALUES ('zip');"))), archive.Close())
	old := treeOf(t, "dump="+packed.String(), "www/index.php=zip", "www/wp-config.php="+strings.Replace(config, "'me'", "'root'", 1))
	w.Visit = func(context.Context, string, string) (bool, error) { return true, errors.New("status 500") }
	w.refuses(w.Import(t.Context(), old+"/www", old+"/dump", Account{}), "visitors do not get it: status 500")
	w.serves("zip")
	settings := w.settingsIn(w.path(ownDir))
	if got := w.answer(Account{User: settings["DB_USER"], Password: settings["DB_PASSWORD"]}, "SELECT USER()"); got != plainUser+"@localhost" {
		t.Errorf("wp-config.php logs in as %q", got)
	}

	schedule := sitebackup.Schedule{Keep: 2, Directory: treeOf(t, "site-mine.tar.gz", workPrefix+"1/half", ".site-20260101-000000.tar.gz123")}
	add := func(day int) error { return w.backUpOn(day, schedule) }
	w.must(add(1), add(2), add(3))
	w.sql("DROP TABLE `my-blog`.x_posts")
	w.refuses(add(4), "lacks x_posts")
	w.refuses(add(5), "site-incomplete.tar.gz is written")
	schedule.Remote = true
	w.refuses(add(5), "not mounted")
	const want = "[- site-20260302-000000.tar.gz - site-20260303-000000.tar.gz - site-incomplete.tar.gz - site-mine.tar.gz]"
	if left, err := os.ReadDir(schedule.Directory); fmt.Sprint(left) != want {
		t.Errorf("the directory has %v (%v), want %s", left, err, want)
	}
}

// backUpOn makes the scheduled backup of a day in March.
func (w *world) backUpOn(day int, schedule sitebackup.Schedule) error {
	made, err := w.AddGeneration(w.Context(), schedule, time.Date(2026, 3, day, 0, 0, 0, 0, time.UTC))
	if err != nil {
		return err
	}
	return made.Rotate(schedule)
}

func TestOddFilesDoNotSpoilARestore(t *testing.T) {
	w := newWorld(t)
	archive := w.TempDir() + "/backup"
	w.must(w.bring("blog", config, tables))
	www, err := os.OpenRoot(w.path(ownDir))
	w.must(err)
	defer www.Close()
	deep := strings.Repeat(strings.Repeat("é", 100)+"/", 25)
	w.must(www.MkdirAll(deep, 0o755), www.WriteFile(deep+"a.php", nil, 0o644))
	w.must(www.WriteFile("sparse", nil, 0o644), os.Truncate(w.path(ownDir, "sparse"), 64<<20))

	w.refuses(w.Backup(t.Context(), archive), "is written, but a restore leaves out paths")
	output := ""
	w.Notify = func(text string) { output += text }
	w.must(w.Restore(t.Context(), archive))
	w.serves("blog")
	if !strings.Contains(output, "are not restored; the first begins with www/") {
		t.Errorf("the restore said %q", output)
	}
	var sparse unix.Stat_t
	w.must(unix.Stat(w.path(ownDir, "sparse"), &sparse))
	if sparse.Size != 64<<20 || sparse.Blocks > 100 {
		t.Errorf("the sparse file has %d bytes in %d blocks", sparse.Size, sparse.Blocks)
	}
}

func TestOddTablesDoNotSpoilARestore(t *testing.T) {
	w := newWorld(t)
	archive := w.TempDir() + "/backup"
	w.must(w.bring("blog", config, tables))
	columns := ""
	for i := range 50 {
		columns += fmt.Sprintf("c%d VARCHAR(250) CHARACTER SET latin1, ", i)
	}
	odd := "CREATE SEQUENCE ids; CREATE TABLE odd (" + columns + "id INT DEFAULT NEXTVAL(ids), n INT CHECK (n > 0)); INSERT INTO odd (n) VALUES (-7);"
	if output := w.answer(w.Root, "SET innodb_strict_mode = 0, check_constraint_checks = 0; USE `my-blog`;"+odd+"CREATE DATABASE shop; USE shop;"+odd); output != "" {
		t.Fatal(output)
	}
	w.must(w.Backup(t.Context(), archive))
	w.sql("DELETE FROM `my-blog`.odd; DROP DATABASE shop")
	w.must(w.Restore(t.Context(), archive))
	if got := w.query("SELECT a.n + b.n FROM `my-blog`.odd a, shop.odd b"); got != "-14" {
		t.Errorf("the rows add up to %q", got)
	}
}

func TestASpecialFileIsNotImported(t *testing.T) {
	w, dir := &world{T: t}, treeOf(t, "index.php")
	w.must(unix.Mkfifo(dir+"/queue", 0o644))
	_, err := checkDocroot(t.Context(), dir)
	w.refuses(err, "queue is a device, a socket or a named pipe")
}

func FuzzAuthority(f *testing.F) {
	for command, want := range map[string]string{
		"--agree-tos": letsEncrypt, "--test-cert": letsEncryptTest, "--server a": "a", "--server=a --server=b": "b", "--staging=False --server": letsEncrypt,
	} {
		if got := authorityIn(strings.Fields(command)); got != want {
			f.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
	f.Add("# server = old")
	f.Fuzz(func(t *testing.T, text string) {
		if got := authorityIn(asOptions(text + "\nserver = last\n")); got != "last" {
			t.Errorf("after %q: got %s", text, got)
		}
	})
}

func TestOnlyArchivesAreGenerations(t *testing.T) {
	dir := treeOf(t, "site-20260301-000000.tar.gz=data", "site-20260302-000000.tar.gz/a", "site-mine.tar.gz=data", incompleteArchive+"=data")
	err := errors.Join(os.WriteFile(dir+"/site-20260303-000000.tar.gz", nil, 0o600), os.Symlink("site-mine.tar.gz", dir+"/site-20260304-000000.tar.gz"))
	if got := Generations(dir); err != nil || len(got) != 1 || filepath.Base(got[0].Path) != "site-20260301-000000.tar.gz" {
		t.Errorf("got %v (%v)", got, err)
	}
}

func TestFallingBackToThePackageIsReported(t *testing.T) {
	if !exists(PackageDir) {
		t.Skip("needs the package wordpress")
	}
	output := ""
	_, err := Site{Dir: t.TempDir(), Notify: func(text string) { output += text }}.currentCore()
	if err != nil || !strings.Contains(output, "app=upstream archive=FILE") {
		t.Errorf("got %q, %v", output, err)
	}
}

func TestAReversedChain(t *testing.T) {
	w := &world{T: t}
	var chain, lastKey string
	for range 2 {
		public, private, err1 := ed25519.GenerateKey(nil)
		certificate, err2 := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
		key, err3 := x509.MarshalPKCS8PrivateKey(private)
		w.must(err1, err2, err3)
		chain += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
		lastKey = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	}
	w.Dir = treeOf(t, "chain="+chain, "key="+lastKey)
	w.refuses(w.UseCertificate(t.Context(), w.path("chain"), w.path("key")), "wrong order")
}
