package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The users of a site, which only the tests' mount namespace knows.
const (
	webID      = 61001
	databaseID = 61002
)

// Stand-ins for a site's programs. The server keeps its statements in the data directory.
var sitePrograms = map[string]string{
	"mariadb-install-db": `id -G >"${2#*=}/system"`,
	"dbserver": `for last; do :; done
		case $last in
		--bootstrap) cat >"${2#*=}/statements" ;;
		--init-file=*) cp -p "${last#*=}" "${2#*=}/statements" ;;
		*) trap 'touch "${2#*=}/shut down"; exit' TERM
			ln "$SOCKET" "${4#*=}"
			while sleep 0.02; do :; done ;;
		esac`,
	"php":     `test -S "${2#*=}"; echo "$(id -u) $SITE_TITLE $SITE_PASSWORD" >installation; printf '\ninstalled'`,
	"openssl": `echo key of "$(id -u)"`,
}

// newSite is a site of upstream's WordPress, which is staged.
func (m *machine) newSite() CreateSite {
	needRoot(m.T)
	m.need("setpriv")
	for file, text := range map[string]string{
		"/etc/passwd": "root:x:0:0::/:\nweb:x:61001:61001::/:\nmysql:x:61002:61002::/:\n",
		"/etc/group":  "root:x:0:\nweb:x:61001:\nmysql:x:61002:\nkeys:x:61003:mysql\n",
	} {
		m.write(m.root+file, text)
		must(m.T, bind(m.root+file, file))
		m.Cleanup(func() { _ = unix.Unmount(file, unix.MNT_DETACH) })
	}
	for name, script := range sitePrograms {
		m.write(m.root+"/bin/"+name, "#!/bin/sh -e\n"+script+"\n")
		must(m.T, os.Chmod(m.root+"/bin/"+name, 0o755))
	}
	m.Setenv("PATH", m.root+"/bin:/usr/bin:/bin")
	m.Setenv("SOCKET", m.root+"/socket")
	m.write(m.root+"/my.cnf", "")
	staged := m.root + "/staged"
	m.write(staged+"/www/index.php", "WordPress")
	m.write(staged+"/account.json", `{"password": "canary-of-the-account"}`)
	must(m.T, os.Chown(staged+"/www", webID, webID), unix.Mknod(m.root+"/socket", unix.S_IFSOCK|0o777, 0),
		os.Chown(m.root+"/socket", databaseID, databaseID))
	dir := m.Storage.Mount
	return CreateSite{
		Storage: m.Storage, Database: "dbserver", Config: m.root + "/my.cnf",
		Layout:   Layout{Dir: dir, WebUser: "web", Server: MariaDB, Docroot: dir + "/www"},
		Upstream: Upstream{Staged: staged, Webroot: ".", Title: "Our site"},
	}
}

// packaged makes a layout that of the distribution's WordPress.
func (m *machine) packaged(l Layout) Layout {
	l.Docroot, l.Package = "", m.root+"/wordpress"
	m.write(l.Package+"/.htaccess", "rules")
	m.write(m.root+"/theme/style.css", "style")
	must(m.T, os.Mkdir(l.Package+"/wp-content", 0o755), os.Symlink(m.root+"/theme", l.Package+"/wp-content/theme"))
	return l
}

// wantFile checks a file on the storage.
func (m *machine) wantFile(name string, uid, gid uint32, perm os.FileMode, text string) {
	m.Helper()
	info, err := os.Lstat(m.disk + "/" + name)
	must(m.T, err)
	stat, content := info.Sys().(*syscall.Stat_t), m.read(m.disk+"/"+name)
	if stat.Uid != uid || stat.Gid != gid || info.Mode().Perm() != perm || !strings.Contains(content, text) {
		m.Errorf("%s is %d:%d %v %q, want %d:%d %v %q",
			name, stat.Uid, stat.Gid, info.Mode(), content, uid, gid, perm, text)
	}
}

func (m *machine) wantNoTraces(err error) {
	m.Helper()
	if output := fmt.Sprint(m.calls, err); strings.Contains(output, "canary") {
		m.Errorf("a password is in %s", output)
	}
	if left, _ := os.ReadDir(m.root + "/run"); len(left) > 0 {
		m.Errorf("/run has %s", left[0].Name())
	}
	m.wantUnmounted()
}

func (m *machine) wantUpstream() {
	m.Helper()
	m.wantMark(HasData)
	m.wantFile("mysql", databaseID, databaseID, 0o700, "")
	m.wantFile("mysql/statements", databaseID, databaseID, 0o644, "wordpress@localhost IDENTIFIED BY 'canary-of-the-account';")
	m.wantFile("mysql/system", databaseID, databaseID, 0o644, "61002 61003")
	m.wantFile("mysql/shut down", databaseID, databaseID, 0o644, "")
	m.wantFile("mysql/systole-tls.pem", databaseID, databaseID, 0o600, "key of 61002")
	m.wantFile("mysql/systole-tls.cnf", databaseID, databaseID, 0o600, m.Storage.Mount+"/mysql/systole-tls.pem")
	m.wantFile("www/installation", webID, webID, 0o644, "61001 Our site canary'")
	m.wantFile("sessions", webID, webID, 0o700, "")
	m.wantFile("account.json", 0, 0, 0o644, "password")
}

func TestMirrorOfAFailedSiteIsBlankAgain(t *testing.T) {
	atEachCall(t, Mirrored, []mishap{signalAfter, failure}, func(m *machine, how mishap, try attempt) {
		err := try(m.newSite())
		erased := m.called("wipefs --quiet --all /sdb")
		if erased != (err != nil && m.called("drbdadm create-md")) {
			m.Errorf("%v, after %q", err, m.calls)
		}
		if err == nil {
			m.wantUpstream()
		} else {
			m.wantMark("")
		}
		if err != nil || how != failure { // or else it was the cleanup that failed
			m.wantNoTraces(err)
		}
	})
}

func TestSiteOnAnExportCanBeRepeatedAfterASignal(t *testing.T) {
	atEachCall(t, NFS, []mishap{signalAfter}, func(m *machine, _ mishap, try attempt) {
		create := m.newSite()
		if err := try(create); err != nil {
			m.wantNoTraces(err)
			must(m.T, m.do(create))
		}
		m.wantUpstream()
		m.wantNoTraces(nil)
	})
}

func TestExportWithASiteIsRefused(t *testing.T) {
	for _, name := range []string{"mysql", "wp-content", "www"} {
		m := newMachine(t, NFS)
		m.write(m.disk+"/"+name+"/file", "somebody's")
		before := m.treeAt("", []string{m.disk}, "")
		create := CreateSite{Storage: m.Storage, Layout: Layout{Dir: m.Storage.Mount}, Upstream: Upstream{Staged: "/x"}}
		wantError(t, m.do(create), "already has a directory named")
		m.wantTree("the export", m.treeAt("", []string{m.disk}, ""), before)
		m.wantUnmounted()
	}
}

func TestRebuildKeepsTheSiteOnAnExport(t *testing.T) {
	m := newMachine(t, NFS)
	m.write(m.disk+"/mysql/table", "written before the loss")
	before := m.treeAt("", []string{m.disk}, "")
	must(t, m.do(CreateSite{Storage: m.Storage, Layout: Layout{Dir: m.Storage.Mount}, KeepsExisting: true}))
	m.wantTree("the export", m.treeAt("", []string{m.disk}, ""), before)
	m.wantMark(HasData)
	m.wantUnmounted()
}

func TestPackagedSiteWithMySQL(t *testing.T) {
	m := newMachine(t, Mirrored)
	create := m.newSite()
	create.Upstream, create.Layout = Upstream{}, m.packaged(create.Layout)
	create.Layout.Server = MySQL
	must(t, m.do(create))
	m.wantCalls("drbdadm create-md", "drbdadm up", "drbdadm primary --force", "mkfs.ext4 -q -E nodiscard /dev/drbd1",
		"mount /dev/drbd1", "setpriv --reuid=mysql --regid=mysql --init-groups dbserver --defaults-file=/my.cnf "+
			"--datadir=/srv/app/mysql.new --initialize-insecure",
		"umount", "drbdadm secondary")
	m.wantFile("mysql/statements", databaseID, databaseID, 0o600,
		`ALTER USER root@localhost IDENTIFIED BY 'canary''\\test_passwd';
CREATE DATABASE wordpress;
CREATE USER wordpress@localhost IDENTIFIED BY 'canary''\\db_password';
GRANT ALL ON wordpress.* TO wordpress@localhost;
`)
	m.wantFile("wp-content/theme/style.css", webID, webID, 0o644, "style")
	m.wantFile("wp-content/uploads", webID, webID, 0o755, "")
	m.wantFile(".htaccess", webID, webID, 0o644, "rules")
	m.wantFile("settings.php", 0, webID, 0o640, "Your own settings")
	m.wantNoTraces(nil)
}

func TestRootStartsAServerThatCannotReadItsOptions(t *testing.T) {
	m := newMachine(t, Mirrored)
	create := m.newSite()
	must(t, os.Chmod(create.Config, 0o600), m.do(create))
	m.wantFile("mysql/statements", 0, 0, 0o644, "CREATE DATABASE")
}

func TestErrorsOfANewSiteHaveNoPassword(t *testing.T) {
	for _, c := range []struct{ program, script, want string }{
		{"dbserver", "cat >&2; exit 1", "IDENTIFIED BY '******'"},
		{"dbserver", `[ "$3" = --bootstrap ] || { echo no memory; exit 1; }`, "no memory"},
		{"php", `printf '%s\n' "wrong: $SITE_PASSWORD"`, "WordPress could not be installed: wrong: ******"},
		{"openssl", "echo canary; exit 1", "openssl exited with status 1"},
		{"mariadb-install-db", `LC_ALL=C head -c 17M /dev/zero >"${2#*=}/system"`, "No space left"},
	} {
		t.Run(c.want, func(t *testing.T) {
			m := newMachine(t, Mirrored)
			create := m.newSite()
			m.write(m.root+"/bin/"+c.program, "#!/bin/sh\n"+c.script+"\n")
			err := m.do(create)
			wantError(t, err, c.want)
			m.wantNoTraces(err)
			m.wantMark("")
		})
	}
}

func TestSiteStopsWaitingForAServerThatHangs(t *testing.T) {
	m := newMachine(t, Mirrored)
	create := m.newSite()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	m.around = func(ctx context.Context, line string, call func() error) error {
		if !strings.Contains(line, "--skip-networking") {
			return call()
		}
		interrupt()
		<-ctx.Done()
		return nil
	}
	if err := m.doUntil(ctx, create); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	m.wantNoTraces(nil)
}

// runningSite has its storage mounted, with a database and an empty www.
func (m *machine) runningSite() Layout {
	layout := m.newSite().Layout
	must(m.T, bind(m.disk, layout.Dir),
		os.Mkdir(m.disk+"/mysql", 0o700), os.Chown(m.disk+"/mysql", databaseID, databaseID),
		os.Mkdir(m.disk+"/www", 0o755), os.Chown(m.disk+"/www", webID, webID))
	return layout
}

func TestLayoutCanBeRepeatedAndKeepsTheOwnersFiles(t *testing.T) {
	atEachCall(t, Mirrored, []mishap{killed}, func(m *machine, _ mishap, try attempt) {
		layout := m.packaged(m.runningSite())
		_ = try(layout)
		must(m.T, m.do(layout))
		m.wantFile(".htaccess", webID, webID, 0o644, "rules")
		m.wantFile("settings.php", 0, webID, 0o640, "Your own settings")
		m.wantFile("wp-content/uploads", webID, webID, 0o755, "")
		var owners []string
		edited := []string{".htaccess", "settings.php", "wp-content/theme/style.css", "mysql/systole-tls.pem"}
		for _, name := range edited {
			m.write(m.disk+"/"+name, "the owner's")
			owners = append(owners, m.disk+"/"+name)
		}
		before := m.treeAt("", owners, "")
		must(m.T, m.do(layout))
		m.wantTree("the owner's files", m.treeAt("", owners, ""), before)
	})
}

func TestOwnSiteInAFarm(t *testing.T) {
	m := newMachine(t, Mirrored)
	layout := m.runningSite()
	layout.Docroot += "/public"
	layout.FarmContent = layout.Docroot + "/wp-content"
	must(t, m.do(layout))
	m.wantFile("www/public/index.php", webID, webID, 0o644, "not set up yet")
	m.wantFile("acme", 0, 0, 0o755, "")
	m.write(layout.Docroot+"/index.php", "the owner's")
	must(t, os.Mkdir(layout.FarmContent, 0o755), os.Chown(layout.FarmContent, webID, webID), m.do(layout))
	m.wantFile("www/public/index.php", webID, webID, 0o644, "the owner's")
	m.wantFile("www/public/wp-content/mu-plugins/systole-farm.php", webID, webID, 0o644, "reconnect_retries")
}

func TestLinksOfTheSitesUsersGainThemNothing(t *testing.T) {
	const plugins = "www/wp-content/mu-plugins"
	for _, link := range []string{
		"sessions", "opcache", ".htaccess", "settings.php", "www/public", plugins, plugins + "/systole-farm.php",
		"mysql/systole-tls.pem", "mysql/systole-tls.new",
	} {
		t.Run(link, func(t *testing.T) {
			m := newMachine(t, Mirrored)
			layout := m.runningSite()
			layout.Docroot += "/public"
			layout.FarmContent = layout.Dir + "/www/wp-content"
			target, at := m.root+"/roots own", m.disk+"/"+link
			if slices.Contains([]string{"sessions", "opcache", "www/public", plugins}, link) {
				must(t, os.Mkdir(target, 0o755))
			} else {
				m.write(target, "root's")
			}
			before := m.treeAt("", []string{target}, "")
			must(t, os.MkdirAll(m.disk+"/"+plugins, 0o755), os.Chown(m.disk+"/"+plugins, webID, webID),
				os.RemoveAll(at), os.Symlink(target, at), os.Lchown(at, webID, webID))
			if err := m.do(layout); err == nil {
				t.Error("the link was accepted")
			}
			m.wantTree("the link's target", m.treeAt("", []string{target}, ""), before)
		})
	}
}
