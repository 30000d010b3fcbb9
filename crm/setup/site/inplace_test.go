package site

import (
	"bufio"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/setup/template/datastep"
	"systole/crm/view/sitebackup"
)

// install replaces the site's files, as an application's installer would.
func (w *world) install(page string) {
	w.must(os.RemoveAll(w.path(ownDir)), os.Rename(treeOf(w.T, "index.php="+page), w.path(ownDir)))
}

func (w *world) hasWiki() {
	w.Helper()
	page, _ := os.ReadFile(w.path(ownDir, "index.php"))
	row := w.answer(Account{User: "wi;\nki", Password: "p"}, "SELECT * FROM wiki.page")
	if string(page) != "wiki" || row != "text" || w.stopped {
		w.Errorf("the file has %q and the database %q; stopped: %v", page, row, w.stopped)
	}
}

// undoes makes a replacement, and restores what that has kept.
func (w *world) undoes(replace func()) {
	before, _ := filepath.Glob(w.path(previousPrefix + "*"))
	replace()
	after, _ := filepath.Glob(w.path(previousPrefix + "*"))
	kept := slices.DeleteFunc(after, func(dir string) bool { return slices.Contains(before, dir) })
	w.must(w.Restore(w.Context(), kept[0]))
}

func TestAnApplicationInstalledInPlace(t *testing.T) {
	w := newWorld(t)
	ctx, file := t.Context(), t.TempDir()+"/backup"
	w.install(datastep.Placeholder)
	w.refuses(w.Backup(ctx, file), "no site to back up")
	w.install("wiki")
	w.must(w.Backup(ctx, file), w.Restore(ctx, file)) // it needs no database

	const user = "`wi;\nki`@localhost"
	w.sql("CREATE DATABASE wiki; CREATE TABLE wiki.page SELECT 'text' body")
	w.must(w.db.exec(ctx, "GRANT ALL ON wiki.* TO "+user+" IDENTIFIED BY 'p'"))
	made, err := w.AddGeneration(ctx, sitebackup.Schedule{Directory: t.TempDir()}, time.Now())
	w.must(err, w.db.exec(ctx, "DROP USER "+user), w.db.exec(ctx, "DROP DATABASE wiki"))
	w.install(datastep.Placeholder)
	w.must(w.Restore(ctx, made.Path))
	w.hasWiki()

	w.undoes(func() { w.must(w.bring("blog", config, tables)) })
	w.hasWiki()
	w.must(w.bring("blog", config, tables))
	w.undoes(func() { w.must(w.Restore(ctx, made.Path)) })
	w.serves("blog")

	w.sql("DROP DATABASE `my-blog`")
	w.refuses(w.Backup(ctx, file), "Unknown database")
	w.install("the password is it's")
	w.refuses(w.Backup(ctx, file), "Unknown database")
	w.install("wiki")
	w.must(w.Backup(ctx, file), w.db.exec(ctx, "DELETE FROM wiki.page"), w.Restore(ctx, file))
	w.hasWiki()

	w.sql("CREATE DATABASE shop; CREATE TABLE shop.orders SELECT 'tea' goods")
	w.must(w.Backup(ctx, file))
	w.sql("DELETE FROM wiki.page; UPDATE shop.orders SET goods = 'jam'")
	w.refuses(w.Restore(ctx, file), "does not say which of its databases (shop, wiki)")
	named := w.Site
	named.Scope.Also = []string{"wiki"}
	w.must(named.Restore(ctx, file))
	w.hasWiki()
	w.wantRows("SELECT * FROM shop.orders", "jam")

	w.must(os.WriteFile(w.path(ownDir, configFile), []byte(config), 0o600), os.Remove(w.path(accountFile)))
	w.refuses(w.Backup(ctx, file), "it has no tables")
}

func FuzzScanStatement(f *testing.F) {
	f.Add("a;\n'b`\\")
	f.Fuzz(func(t *testing.T, name string) {
		name = name[:min(len(name), 1000)]
		want := []string{"CREATE USER " + quoted(name) + " AS '\\'`';\n", "SUBJECT 'O'Neil';\n", "last"}
		lines := bufio.NewScanner(strings.NewReader(strings.Join(want, "")))
		lines.Split(scanStatement)
		var got []string
		for lines.Scan() {
			got = append(got, lines.Text())
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
