package leftbehind

import (
	"io/fs"
	"testing"
	"time"
)

const (
	www, bind, backup UID = 33, 101, 34
	alice, bob, admin UID = 1001, 1002, 1000
)

var (
	start       = time.Unix(1e9, 0)
	old, recent = start.Add(-time.Hour), start.Add(time.Hour)

	dns  = Unit{RunsAs: []UID{bind}, StateDirs: []string{"/var/lib/bind"}}
	php  = Unit{RunsAs: []UID{Root, www}, StateDirs: []string{"/var/lib/php"}, NamedPaths: []string{"/var/www"}}
	imap = Unit{RunsAs: []UID{Root, admin}, ServedUsers: []UID{alice}, HomePaths: []string{"mail"}, NamedPaths: []string{"/var/vmail"}, HasPAMFile: true}
	shop = Unit{RunsAs: []UID{Root}, NamedPaths: []string{"/opt/shop", "/etc/shop"}, OpenFiles: []string{"/data/db", "/data/db.log"}}
	ftp  = Unit{RunsAs: []UID{Root}, HasPAMFile: true}
	own  = Unit{RunsAs: []UID{admin}, NamedPaths: []string{"/home/admin/app"}}
)

func writer(u Unit) Writer {
	u.Started, u.RecentRunsStart = start, start.Add(-time.Minute)
	accounts := map[UID]Account{
		alice: {"/home/alice", Person}, bob: {"/home/bob", Person}, admin: {"/home/admin", Administrator},
	}
	wiki := Unit{RunsAs: []UID{www}, NamedPaths: []string{"/srv/web/wiki"}, OpenFiles: []string{"/opt/shop/feed"}}
	return Writer{
		Unit: u, Neighbours: []Unit{wiki}, AllStateDirs: []string{"/var/lib/bind", "/var/lib/report"},
		Account: func(id UID) Account { return accounts[id] },
	}
}

func TestWrote(t *testing.T) {
	for _, c := range []struct {
		why      string
		unit     Unit
		path     string
		owner    UID
		modified time.Time
		want     Evidence
	}{
		{"open", shop, "/data/db", Root, old, Strong},
		{"an open log", shop, "/data/db.log", Root, recent, None},
		{"state from before the start", dns, "/var/lib/bind/zone", bind, old, Strong},
		{"its account's, anywhere", dns, "/srv/zones/zone", bind, recent, OnlyOwner},
		{"its account's, in /etc", dns, "/etc/bind/zone.jnl", bind, recent, OnlyOwner},
		{"only installed for its account", dns, "/srv/zones/zone", bind, old, None},
		{"from before a restart", dns, "/srv/zones/zone", bind, start.Add(-time.Second), OnlyOwner},
		{"deployed before a restart", dns, "/srv/zones/main.py", bind, start.Add(-time.Second), None},
		{"a child's in a named place", shop, "/opt/shop/spool/1", backup, recent, Strong},
		{"a neighbour's in a named place", shop, "/opt/shop/spool/1", www, recent, None},
		{"a cache", dns, "/var/cache/bind/keys", bind, recent, None},
		{"a cache of its own", dns, "/srv/zones/cache/x", bind, recent, None},
		{"a rotated log", dns, "/srv/zones/query.log.2.gz", bind, recent, None},
		{"not a log", dns, "/srv/zones/catalog", bind, recent, OnlyOwner},
		{"state of a worker that has ended", php, "/var/lib/php/sessions/s", alice, old, Strong},
		{"a session", php, "/var/lib/php/sessions/s", www, recent, Strong},
		{"its package's state", php, "/var/lib/php/modules/gd", Root, recent, None},
		{"deployed by root", php, "/var/www/index.html", Root, recent, None},
		{"deployed by an administrator", php, "/var/www/index.html", admin, recent, None},
		{"another account's", php, "/srv/dumps/all", backup, recent, None},
		{"a neighbour's with the same account", php, "/srv/web/wiki/page", www, recent, None},
		{"a stopped unit's with the same account", php, "/var/lib/report/last", www, recent, None},
		{"an upload after a login", ftp, "/home/bob/scan.pdf", bob, recent, Strong},
		{"that user's settings", ftp, "/home/bob/.config/x", bob, recent, None},
		{"an administrator who could log in", ftp, "/home/admin/todo", admin, recent, None},
		{"a home, without logins", shop, "/home/bob/scan.pdf", bob, recent, None},
		{"a folder", imap, "/home/bob/mail/Sent", bob, old, Strong},
		{"an administrator's folder", imap, "/home/admin/mail/Sent", admin, recent, Strong},
		{"an administrator's work", imap, "/home/admin/notes/todo", admin, recent, None},
		{"a served person's", imap, "/home/alice/folders/Sent", alice, recent, OnlyOwner},
		{"a served person's settings", imap, "/home/alice/.config/x", alice, recent, None},
		{"a stranger's", imap, "/home/bob/notes/todo", bob, recent, None},
		{"a person's in a named place", imap, "/var/vmail/bob/1", bob, recent, Strong},
		{"root's in a named place", shop, "/opt/shop/data/orders", Root, recent, Strong},
		{"root's elsewhere", shop, "/srv/other/orders", Root, recent, None},
		{"its program", shop, "/opt/shop/main.py", Root, recent, None},
		{"its configuration", shop, "/etc/shop/prices", Root, recent, None},
		{"open in a neighbour", shop, "/opt/shop/feed", Root, recent, None},
		{"run from a home", own, "/home/admin/app/db", admin, recent, Strong},
		{"beside that", own, "/home/admin/notes/todo", admin, recent, None},
	} {
		f := File{Path: c.path, Owner: c.owner, Mode: 0o644, Size: 1, Modified: c.modified}
		if got := writer(c.unit).Wrote(f); got != c.want {
			t.Errorf("%s (%s): got %v", c.why, c.path, got)
		}
	}
}

func TestDirOf(t *testing.T) {
	dirs := map[string]Dir{
		"/var/lib/php/sessions": {Mode: fs.ModeSticky | 0o733}, "/home/bob": {Owner: bob}, "/home/bob/mail": {Owner: bob},
		"/srv/web": {Owner: www}, "/srv/web/shop": {Owner: www}, "/disk": {Owner: bind, Unmovable: true},
	}
	for _, c := range []struct {
		unit       Unit
		owner      UID
		file, want string
	}{
		{dns, bind, "/var/lib/bind/dynamic/zone", "/var/lib/bind"},
		{dns, bind, "/disk/zones/zone", "/disk/zones"},
		{dns, bind, "/var/lib/zone", ""},
		{php, www, "/var/lib/php/sessions/s", "/var/lib/php/sessions"},
		{php, www, "/srv/web/shop/2027/picture", "/srv/web/shop"},
		{php, www, "/var/www/uploads/picture", "/var/www/uploads"},
		{imap, bob, "/home/bob/mail/lists/Sent", "/home/bob/mail"},
		{imap, bob, "/var/vmail/bob/cur/1", "/var/vmail"},
	} {
		got := writer(c.unit).DirOf(File{Path: c.file, Owner: c.owner}, func(name string) Dir { return dirs[name] })
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.file, got, c.want)
		}
	}
}
