package site

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/crm/view/sitebackup"
)

// onEachServer runs a test with a blog on MariaDB, and on MySQL if SYSTOLE_MYSQL names its directory.
func onEachServer(t *testing.T, test func(*world)) {
	programs := map[string]string{"MariaDB": "/usr/sbin/mariadbd"}
	if dir := os.Getenv("SYSTOLE_MYSQL"); dir != "" {
		programs["MySQL"] = dir + "/bin/mysqld"
	}
	for name, program := range programs {
		t.Run(name, func(t *testing.T) {
			w := newWorldWith(t, program)
			w.must(w.bring("blog", config, strings.Replace(tables, "Aria", "MyISAM", 1)))
			test(w)
		})
	}
}

// said returns what some work has told the owner.
func (w *world) said(work func()) string {
	var output strings.Builder
	before := w.Notify
	w.Notify = func(text string) { output.WriteString(text + "\n") }
	work()
	w.Notify = before
	return output.String()
}

func TestADumpIsLoadedUnchanged(t *testing.T) {
	onEachServer(t, func(w *world) {
		ctx, archive := w.Context(), w.TempDir()+"/backup"
		w.sql("CREATE DATABASE shop; CREATE TABLE shop.orders SELECT 'tea' goods; CREATE USER clerk@localhost; GRANT SELECT ON *.* TO clerk@localhost;" +
			"CREATE DEFINER=clerk@localhost VIEW `my-blog`.sold AS SELECT * FROM shop.orders; CREATE VIEW shop.again AS SELECT * FROM `my-blog`.sold;" +
			"CREATE TABLE `my-blog`.lines (a INT, b INT AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE=MyISAM; INSERT INTO `my-blog`.lines (a) VALUES (7);" +
			"CREATE DATABASE `two\n``lines`; CREATE TABLE `two\n``lines`.t SELECT 'odd' name")
		w.must(w.Backup(ctx, archive))
		w.sql("DROP DATABASE shop; DROP DATABASE `my-blog`; DROP DATABASE `two\n``lines`; DROP USER clerk@localhost")
		w.must(w.Restore(ctx, archive))
		w.serves("blog")
		w.wantRows("SELECT * FROM shop.again", "tea")
		w.wantRows("SELECT * FROM `two\n``lines`.t", "odd")
		w.wantRows("SELECT definer FROM information_schema.views WHERE table_name = 'sold'", "clerk@localhost")
		w.wantRows("SELECT engine FROM information_schema.tables WHERE table_name = 'lines'", "MyISAM")

		w.sql("DROP TABLE shop.orders; CREATE TABLE shop.other (a INT); DELETE FROM `my-blog`.x_posts")
		for _, change := range []string{"DO 0", "CREATE TABLE shop.orders (renamed INT)"} { // the view lacks its table, and then its column
			w.sql(change)
			if output := w.said(func() { w.must(w.Restore(ctx, archive)) }); !strings.Contains(output, "The view my-blog.sold is not restored") {
				w.Errorf("after %s, the restore said:\n%s", change, output)
			}
			w.serves("blog")
			w.wantRows("SELECT count(*) FROM information_schema.tables WHERE table_name = 'sold'", "0")
		}
	})
}

func TestRoutinesComeBack(t *testing.T) {
	onEachServer(t, func(w *world) {
		ctx, archive := w.Context(), w.TempDir()+"/backup"
		w.sql("CREATE FUNCTION `my-blog`.answer() RETURNS INT DETERMINISTIC RETURN 42;" +
			"CREATE DATABASE empty_shop; CREATE DATABASE shop; CREATE FUNCTION shop.price() RETURNS INT DETERMINISTIC RETURN 7")
		w.must(w.Backup(ctx, archive))
		w.sql("DROP DATABASE shop; DROP DATABASE `my-blog`")
		w.must(w.Restore(ctx, archive))
		w.wantRows("SELECT `my-blog`.answer()", "42")
		w.wantRows("SELECT shop.price()", "7")
	})
}

func TestAForeignKeyFromAnotherDatabaseDoesNotStopARestore(t *testing.T) {
	onEachServer(t, func(w *world) {
		ctx, archive := w.Context(), w.TempDir()+"/backup"
		w.sql("CREATE TABLE `my-blog`.buyers (id INT PRIMARY KEY); INSERT INTO `my-blog`.buyers VALUES (1); CREATE DATABASE shop;" +
			"CREATE TABLE shop.orders (id INT PRIMARY KEY, buyer INT, FOREIGN KEY (buyer) REFERENCES `my-blog`.buyers (id) ON DELETE CASCADE);" +
			"CREATE TABLE `my-blog`.reviews (purchase INT, FOREIGN KEY (purchase) REFERENCES shop.orders (id)); INSERT INTO shop.orders VALUES (7, 1)")
		w.must(w.Backup(ctx, archive))
		for _, scope := range []Scope{{}, {All: true}} {
			w.sql("DELETE FROM `my-blog`.x_posts")
			w.Scope = scope
			w.must(w.Restore(ctx, archive))
			w.serves("blog")
			w.wantRows("SELECT id FROM shop.orders", "7")
			w.refuses(w.db.exec(ctx, "INSERT INTO shop.orders VALUES (8, 2)"), "foreign key constraint fails")
			w.must(w.db.exec(ctx, "INSERT INTO shop.orders VALUES (8, 1)"), w.db.exec(ctx, "DELETE FROM shop.orders WHERE id = 8"))
		}
	})
}

func TestARestoreLeavesOtherSitesAlone(t *testing.T) {
	onEachServer(t, func(w *world) {
		ctx, archive := w.Context(), w.TempDir()+"/backup"
		page := func(dir, text string) error {
			w.must(os.MkdirAll(w.path(dir), 0o755))
			return os.WriteFile(w.path(dir, "page"), []byte(text), 0o644)
		}
		state := func() string {
			shop, _ := os.ReadFile(w.path("shop", "page"))
			wiki, _ := os.ReadFile(w.path("wiki", "page"))
			return fmt.Sprintf("%s %s %s %s", shop, w.query("SELECT * FROM shop.t"), wiki, w.query("SELECT * FROM wiki.t"))
		}
		w.sql("CREATE DATABASE shop; CREATE TABLE shop.t SELECT 'old' a; CREATE DATABASE wiki; CREATE TABLE wiki.t SELECT 'old' a;" +
			"CREATE USER seller@localhost IDENTIFIED BY 'old'; GRANT ALL ON shop.* TO seller@localhost; GRANT ALL ON wiki.* TO seller@localhost")
		w.must(page("shop", "old"), page("wiki", "old"), w.Backup(ctx, archive), page("shop", "new"), os.Remove(w.path("wiki", "page")))
		w.sql("UPDATE shop.t SET a = 'new'; DROP TABLE wiki.t; ALTER USER seller@localhost IDENTIFIED BY 'new'; REVOKE ALL ON wiki.* FROM seller@localhost")

		output := w.said(func() { w.must(w.Restore(ctx, archive)) })
		if got := state(); got != "new new old old" || !strings.Contains(output, "the database shop, "+w.path("shop")+". ") {
			w.Errorf("the sites have %q, and the restore said:\n%s", got, output)
		}
		seller := Account{User: "seller", Password: "new"}
		if got := w.answer(seller, "SELECT * FROM shop.t; SELECT * FROM wiki.t"); !strings.HasPrefix(got, "new") || !strings.Contains(got, "denied") {
			w.Errorf("the shop's user, with its new password and rights, gets %q", got)
		}

		w.sql("UPDATE wiki.t SET a = 'new'")
		w.Scope.Also = []string{"shoq"}
		w.refuses(w.Restore(ctx, archive), `no other database or directory named "shoq"`)
		w.Scope.Also = []string{"shop"}
		w.must(w.Restore(ctx, archive))
		if got := state(); got != "old old old new" {
			w.Errorf("with --also shop, the sites have %q", got)
		}

		w.Scope = Scope{}
		w.must(w.recordUnfinished([]string{"wiki"}), w.Restore(ctx, archive)) // as after a restore that was killed
		if got := state(); got != "old old old old" || exists(w.path(unfinishedFile)) {
			w.Errorf("after an unfinished restore, the sites have %q", got)
		}
	})
}

func TestABackupWaitsForNoQuery(t *testing.T) {
	onEachServer(t, func(w *world) {
		const report = "SELECT SLEEP(600) FROM `my-blog`.x_posts"
		go func() { _ = w.db.exec(w.Context(), report) }() // it ends with the test
		for w.query("SELECT id FROM information_schema.processlist WHERE info = '"+report+"'") == "" {
			<-time.After(10 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		w.must(w.Backup(ctx, w.TempDir()+"/backup"))
	})
}

// Release 1.4.0 left the dump program's defaults alone, with which MySQL 9 saves its GTIDs.
func TestADumpOfAnEarlierReleaseIsRestored(t *testing.T) {
	onEachServer(t, func(w *world) {
		backup := treeOf(w.T, "www/index.php=blog", "www/wp-config.php="+config, accountFile+`={"database": "my-blog", "user": "me"}`)
		w.sql("CREATE DATABASE shop; CREATE TABLE shop.orders SELECT 'tea' goods")
		if w.MySQL && w.query("SELECT @@gtid_mode") == "ON" {
			w.sql("SET GLOBAL gtid_purged = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5,4e11fa47-71ca-11e1-9e33-c80aa9429562:1'")
		}
		for file, args := range map[string]string{dumpFile: "my-blog", othersFile: "--add-drop-database --databases shop"} {
			options := strings.Fields("--single-transaction --routines --events --hex-blob --skip-add-locks " + args)
			dump, err := w.client(w.Context(), "mysqldump", "mariadb-dump", w.Root, options...).Output()
			w.must(err, os.WriteFile(filepath.Join(backup, file), dump, 0o600))
		}
		w.sql("DROP DATABASE shop; DELETE FROM `my-blog`.x_posts")
		w.must(w.Restore(w.Context(), backup))
		w.serves("blog")
		w.wantRows("SELECT * FROM shop.orders", "tea")

		foreign := "-- Table structure\nCREATE TABLE `t` (\n) COLLATE=utf8mb4_xx_0900_ai_ci;\n-- Dump completed\n"
		w.must(os.WriteFile(filepath.Join(backup, dumpFile), []byte(foreign), 0o600))
		w.refuses(w.Restore(w.Context(), backup), "needs the collation utf8mb4_xx_0900_ai_ci")
	})
}

func TestHistoryIsKept(t *testing.T) {
	w := newWorld(t)
	archive := w.TempDir() + "/backup"
	w.must(w.bring("blog", config, tables))
	w.sql("CREATE TABLE `my-blog`.prices (n INT) WITH SYSTEM VERSIONING; INSERT INTO `my-blog`.prices VALUES (1); UPDATE `my-blog`.prices SET n = 2;" + `
		CREATE DATABASE shop; CREATE TABLE shop.t (n INT, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e))
		WITH SYSTEM VERSIONING; INSERT INTO shop.t (n) VALUES (3)`)
	if output := w.said(func() { w.must(w.Backup(t.Context(), archive)) }); !strings.Contains(output, "tables in shop is not saved") {
		t.Errorf("the backup said %q", output)
	}
	w.sql("DROP DATABASE shop; DROP TABLE `my-blog`.prices")
	w.must(w.Restore(t.Context(), archive))
	w.wantRows("SELECT n FROM `my-blog`.prices FOR SYSTEM_TIME ALL ORDER BY n", "1 2")
	w.wantRows("SELECT n FROM shop.t", "3")
}

func TestARestoreNamesTheConfigurationThatDiffers(t *testing.T) {
	w := newWorld(t)
	archive, etc := w.TempDir()+"/backup", treeOf(t, "nginx/same=1", "nginx/shop.conf=2", "php/8/php.ini=512M", "unrelated=1")
	w.Configuration = []string{etc + "/nginx", etc + "/nginx/same", etc + "/php/*/php.ini", etc + "/absent"}
	w.must(w.bring("blog", config, tables), os.Symlink("same", etc+"/nginx/link"), w.Backup(t.Context(), archive))
	if output := w.said(func() { w.must(w.Restore(t.Context(), archive)) }); strings.Contains(output, "differs") {
		t.Errorf("with the same files, the restore said:\n%s", output)
	}
	w.must(os.Rename(etc+"/nginx/shop.conf", etc+"/nginx/new.conf"), os.WriteFile(etc+"/php/8/php.ini", []byte("128M"), 0o644))
	output := strings.ReplaceAll(w.said(func() { w.must(w.Restore(t.Context(), archive)) }), etc, "")
	const want = ":\n    /nginx/new.conf (only on this machine)\n    /nginx/shop.conf (only in the backup)\n    /php/8/php.ini\nThe backup's"
	saved, _ := os.ReadFile(w.path(configurationDir, etc, "php/8/php.ini"))
	if !strings.Contains(output, want) || string(saved) != "512M" || exists(etc+"/nginx/shop.conf") {
		t.Errorf("the saved php.ini has %q, and the restore said:\n%s", saved, output)
	}
}

func TestAnAccountGetsOnlyItsOwnDatabase(t *testing.T) {
	onEachServer(t, func(w *world) {
		ctx, archive := w.Context(), w.TempDir()+"/backup"
		me := Account{User: "me", Password: "it's"}
		check := func(when string) {
			w.Helper()
			if got := w.answer(me, "SELECT * FROM `a_b'&?`.x_posts; SELECT * FROM `a-b'&?`.t"); !strings.HasPrefix(got, "blog") || !strings.Contains(got, "denied") {
				w.Errorf("%s, the site's user gets %q", when, got)
			}
		}
		w.sql("CREATE DATABASE `a-b'&?`; CREATE TABLE `a-b'&?`.t SELECT 'secret' a")
		w.must(w.bring("blog", strings.Replace(config, "my-blog", `a_b\'&?`, 1), strings.NewReplacer("Aria", "MyISAM", "`my-blog`.", "").Replace(tables)))
		check("after an import")
		w.sql("GRANT ALL ON `a_b'&?`.* TO me@localhost") // as release 1.4.0 did
		w.must(w.Backup(ctx, archive), w.NarrowGrant(ctx))
		check("after an update")
		w.must(w.Restore(ctx, archive))
		check("after a restore")
	})
}

func TestScheduledBackupsLeaveRoom(t *testing.T) {
	w := newWorld(t)
	disk := t.TempDir()
	if err := unix.Mount("none", disk, "tmpfs", 0, "size=46m"); err != nil { // 14 MiB more than the reserve
		t.Skip("needs the right to mount: ", err)
	}
	defer unix.Unmount(disk, unix.MNT_DETACH)
	noise := make([]byte, 4<<20)
	rand.Read(noise)
	w.must(w.bring("blog", config, tables), os.WriteFile(w.path(ownDir, "video"), noise, 0o644))
	add := func(day int) error {
		return w.backUpOn(day, sitebackup.Schedule{Keep: 7, Directory: disk + "/site"})
	}
	check := func() {
		t.Helper()
		const want = "[- site-20260304-000000.tar.gz - site-20260305-000000.tar.gz]"
		if left, err := os.ReadDir(disk + "/site"); fmt.Sprint(left) != want {
			t.Errorf("the directory has %v (%v), want %s", left, err, want)
		}
	}
	w.must(add(1), add(2), add(3), add(4), add(5))
	check()
	w.must(os.WriteFile(disk+"/log", make([]byte, 4<<20), 0o644)) // deleting one backup would make room
	w.refuses(add(6), "has no room for the backup")
	check()
	w.must(os.Remove(disk + "/log"))
	for _, name := range []string{"second", "third", "fourth"} { // the site outgrows the disk
		w.must(os.WriteFile(w.path(ownDir, name), noise, 0o644))
	}
	w.refuses(add(7), "has no room for the backup")
	check()
}

func FuzzIndexDump(f *testing.F) {
	f.Add("SET NAMES x;\n-- Current Database: `a`\nDELIMITER ;;\n-- Final view structure for x\nDELIMITER ;\n-- Final view structure for v\n-- Dump completed\n")
	f.Fuzz(func(t *testing.T, dump string) {
		index, err := indexDump(strings.NewReader(dump))
		if err != nil {
			return
		}
		var spans []span
		for _, s := range index.sections[1:] {
			spans = append(spans, s.span)
		}
		if whole, _ := io.ReadAll(index.statements(strings.NewReader(dump), spans...)); string(whole) != dump {
			t.Errorf("the sections make %q", whole)
		}
	})
}

func FuzzChangedAccount(f *testing.F) {
	f.Add("a` TO `b", "c@d")
	f.Fuzz(func(t *testing.T, database, user string) {
		account := login{user: user, host: "%"}.String()
		got := []string{changedAccount("GRANT ALL ON " + quoted(database) + ".* TO " + account + ";"), changedAccount("ALTER USER " + account + " IDENTIFIED BY ' TO `x`'")}
		if !slices.Equal(got, []string{account, account}) {
			t.Errorf("got %q, want %s", got, account)
		}
	})
}

func TestARestoreTakesAnUnreadableDirectoryForData(t *testing.T) {
	r := restoration{Site: Site{Dir: t.TempDir()}}
	unreadable := strings.Repeat("n", 256) // longer than a name may be, so Lstat fails with another error than "absent"
	_ = r.chooseDirectories([]string{"absent", unreadable})
	if want := []string{r.path(unreadable)}; !slices.Equal(r.untouched, want) {
		t.Errorf("it leaves %v alone, want %v", r.untouched, want)
	}
}

// The owner may have uploaded the backup to a directory of the storage, and given it the most obvious name.
func TestTheOwnersIncomingDirectoryIsKept(t *testing.T) {
	w := newWorld(t)
	archive, upload := w.TempDir()+"/backup", w.path("incoming", "upload")
	w.must(w.bring("blog", config, tables), os.Mkdir(w.path("incoming"), 0o755), os.WriteFile(upload, nil, 0o644))
	w.must(w.Backup(t.Context(), archive), w.Restore(t.Context(), archive))
	if !exists(upload) {
		t.Fatal("the restore has deleted the owner's file")
	}
	w.must(os.RemoveAll(w.path("incoming")), w.Restore(t.Context(), archive))
	if !exists(upload) {
		t.Error("the backup lacks the owner's file")
	}
}
