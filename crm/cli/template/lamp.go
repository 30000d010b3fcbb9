package template

import (
	"errors"
	"path"
	"slices"
	"strings"

	"systole/crm/exit"
	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file says what lamp-pair needs of its machines.

const (
	lampPair        = "lamp-pair"
	debianWordPress = "/usr/share/wordpress"
	// ChallengeDir is certbot's web root. It is outside the site, whose .htaccess might refuse the certificate authority.
	ChallengeDir = "/var/www/systole-acme"
	// SubstituteSign exists on the machines of a farm that mount the site, but are not active (agents/substitute).
	SubstituteSign = "/run/resource-agents/substitutes/data.json"
	// databaseDir exists only where the site is mounted.
	databaseDir = "/srv/site/mysql"
	storageMark = "/etc/systole/site/storage"
	ownDir      = "/srv/site/www"
)

// Where distributions install the programs.
var (
	mysqlDriver = debian{"php-mysql", []string{"/usr/lib/php/*/mysqli.so", "/usr/lib64/php/modules/mysqli.so"}}
	databases   = servers.MySQL.Programs
	webs        = map[string][]debian{
		"apache": {{"apache2", servers.Apache.Programs}, {"libapache2-mod-php", []string{"/etc/apache2/mods-enabled/php*.load"}}},
		"nginx":  {{"nginx", servers.Nginx.Programs}, {"php-fpm", servers.PHPFPM.Programs}},
	}
)

var (
	databaseFile  = siteFile{name: "my.cnf", path: "/etc/systole/site/my.cnf", activate: "crm resource restart db"}
	mirrorFile    = mirrorFileOf(unnamedGroup)
	apacheTLSFile = siteFile{name: "apache-tls.conf", path: "/etc/apache2/sites-enabled/systole-site-tls.conf", check: "apache2ctl -t"}
	webFiles      = map[string][]siteFile{
		"apache": {
			{name: "apache.conf", path: "/etc/apache2/sites-enabled/systole-site.conf", check: "apache2ctl -t", activate: "crm resource reload web"},
		},
		"nginx": {
			{name: "nginx.conf", path: "/etc/nginx/conf.d/systole-site.conf", check: "nginx -t", activate: "crm resource reload web"},
			{name: "php-fpm.conf", path: "/etc/systole/site/php-fpm.conf", activate: "crm resource reload php"},
		},
	}
	unitFiles = []siteFile{
		{name: "cron.service", path: "/etc/systemd/system/systole-site-cron.service"},
		{name: "cron.timer", path: "/etc/systemd/system/systole-site-cron.timer"},
		{name: "renew.service", path: "/etc/systemd/system/systole-site-renew.service"},
		{name: "renew.timer", path: "/etc/systemd/system/systole-site-renew.timer"},
	}
)

func lampNeeds(v values) needs {
	webUnits := slices.Concat(servers.Apache.Units, servers.Nginx.Units)
	n := needs{
		packages: slices.Concat(webs[v["web"]], []debian{
			{"mariadb-server", []string{v["database"]}},
			{"php-cli", []string{"/usr/bin/php"}},
			mysqlDriver,
		}),
		users:   []string{"mysql", v["web_user"]},
		ports:   map[uint16][]string{80: webUnits},
		stopped: slices.Concat(webUnits, []string{"mariadb.socket"}, servers.MySQL.Units),
		files:   append([]siteFile{databaseFile}, webFiles[v["web"]]...),
	}
	n.apparmor = lampRules(v)
	n.disk = smallestDisk
	if v["app"] != "own" {
		n.packages = append(n.packages,
			debian{"wordpress", []string{v["wordpress"] + versionFile}},
			debian{"wordpress-theme-twentytwentythree", []string{v["wordpress"] + "/wp-content/themes/*/style.css"}})
		n.secrets = []string{"wordpress db_password", AdminSecret}
		n.foreign = v["wordpress"] + "/wp-config.php"
		if v["wordpress"] == debianWordPress {
			n.foreign = "/etc/wordpress/config-default.php"
		}
	}
	if v["app_source"] == upstreamApp {
		n.secrets = []string{AdminSecret}
	}
	if v["edition"] != firstEdition {
		if v["web"] == "apache" {
			n.files = append(n.files, apacheTLSFile)
		}
		n.files = append(n.files, unitFiles...)
		n.files = append(n.files, backupFiles(v)...)
		n.timers = true
		n.attribute = lampPair
	}
	if isMySQL(v["database"]) {
		n.secrets = append(n.secrets, "db test_passwd")
	}
	if v.isFarm() {
		n.addresses = []string{v["share"]}
	}
	return n.withStorage(v)
}

// lampValues adds what follows from the variables.
func lampValues(v values) values {
	v = v.with("scheme", "http").with("start", "parallel")
	v["app"] = v["app_layout"]
	v["mount"] = "/srv/site"
	v["mark"] = storageMark
	v["minor"] = "0"
	v["mount_options"] = "noatime,sync"
	v = storageValues(v)
	v["challenges"] = ChallengeDir
	v["docroot"] = v["wordpress"]
	v["content"] = "/srv/site/wp-content"
	if v["app"] == "own" {
		v["docroot"] = path.Join(ownDir, v["webroot"])
		v["content"] = v["docroot"] + "/wp-content"
	}
	v["web_files"] = "/etc/apache2 /etc/php/*/apache2"
	if v["web"] == "nginx" {
		v["web_files"] = "/etc/nginx"
		v["php_files"] = "/etc/php/*/fpm /etc/systole/site/php-fpm.conf"
	}
	server := strings.TrimSpace(v["web_files"] + " " + v["php_files"])
	v["same_files"] = strings.Join([]string{server, databaseFile.path, "/etc/letsencrypt/live /etc/letsencrypt/archive"}, " ")
	if v["storage_kind"] == "disk" {
		v["same_files"] += " " + mirrorFile.path
	}
	return farmValues(v)
}

// lampCreator is the same whichever machine asks, so that two runs at once do not both create data. If it is still open, it is the
// one with the smaller disk, because DRBD refuses a second side that cannot hold what the first has. Of equal disks, it is the
// one on the machine that has the archive.
func (p *planner) lampCreator() string {
	a, b := p.side(0), p.side(1)
	file := p.values.archiveFile()
	onlySecondCan := a.mark == secondHalf || hasFile(b.Machine, file) && !hasFile(a.Machine, file)
	secondFits := b.disk.Size < a.disk.Size || b.disk.Size == a.disk.Size && onlySecondCan
	if a.mark != hasData && (b.mark == hasData || secondFits) {
		return b.Node
	}
	return a.Node
}

func (p *planner) lampStorage(i int) {
	s := p.side(i)
	creates := s.Node == p.plan.Creator && s.mark != hasData
	switch {
	case !creates:
		p.secondSide(i)
	case p.values["storage_kind"] == "nfs":
		p.createData(s, "create the database and the site's directories in "+s.name)
	case s.mark == secondHalf:
		p.refuse("%s on %s was set up earlier as the empty half of the mirror. However, it is the smaller of the two disks, so the initial data must be created on it. Erase the disk with wipefs --all", s.name, s.Node)
	case p.mayFormat(i):
		p.createData(s, "format the blank disk "+s.name+" as a mirror, and create the database and the site's directories on it")
	}
}

// isMySQL tells MySQL's server from MariaDB's.
func isMySQL(program string) bool { return strings.HasPrefix(path.Base(program), "mysql") }

// Lamp is what the commands of crm site must know of a site that lamp-pair has made.
type Lamp struct {
	Outdated bool // it is as release 1.0.0 made it
	OwnApp   bool
	Address  string   // as it is written in a URL
	Names    []string // the host name, which may be the address, and its aliases
	Nginx    bool
	WebUser  string
	Database string // the server's program
	MySQL    bool

	values values
}

// LampAnswers is the file that [ReadLamp] reads.
const LampAnswers = inspect.AnswersDir + "/" + lampPair

// ReadLamp reads the answers that a machine has saved.
func ReadLamp(answers string) (Lamp, error) {
	t, _ := Find(lampPair)
	site, err := t.Render(t.saved(answers), "")
	return site.Lamp(), err
}

// Lamp describes a site of lamp-pair.
func (s Site) Lamp() Lamp {
	v := s.values
	return Lamp{
		Outdated: v["edition"] == firstEdition, OwnApp: v["app"] == "own",
		Address: host(v["address"]), Names: append([]string{v["host"]}, items(v["aliases"])...),
		Nginx: v["web"] == "nginx", WebUser: v["web_user"], Database: v["database"], MySQL: isMySQL(v["database"]),
		values: v,
	}
}

// CheckTLSHost refuses to move visitors to Apache's second virtual host while it lacks lines that the owner has added to the first.
func (l Lamp) CheckTLSHost(read func(path string) (string, error)) error {
	if l.Nginx {
		return nil
	}
	plainFile := webFiles["apache"][0]
	plain, err1 := read(plainFile.path)
	secure, err2 := read(apacheTLSFile.path)
	known := trimmed(lines(l.values.render(plainFile.name) + secure))
	virtualHost, _, _ := strings.Cut(plain, "</VirtualHost>")
	missing := slices.DeleteFunc(trimmed(lines(virtualHost)), func(line string) bool { return strings.HasPrefix(line, "#") || slices.Contains(known, line) })
	if err := errors.Join(err1, err2); err != nil || len(missing) == 0 {
		return err
	}
	return exit.Errorf(exit.Unsafe, "your edits in %s would not apply to HTTPS:\n    %s\non both machines, delete those that redirect to HTTPS, and "+
		"add the others to %s; or go on without them with crm -F", plainFile.path, strings.Join(missing, "\n    "), apacheTLSFile.path)
}
