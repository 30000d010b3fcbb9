package lamp

import (
	"path"
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/resources/servers"
)

// This file says what the site needs of its machines: packages, files and AppArmor rules.

// siteFile is a file that both machines get.
type siteFile struct {
	name     string // in texts/
	path     string // on the machines
	check    string // a script that fails if the file is not valid
	activate string // a script that makes the running site use a changed file
}

var (
	databaseFile = siteFile{name: "my.cnf", path: "/etc/systole/site/my.cnf", activate: "crm resource restart db"}
	apacheFile   = siteFile{
		name: "apache.conf", path: "/etc/apache2/sites-enabled/systole-site.conf",
		check: "apache2ctl -t", activate: "crm resource reload web",
	}
	apacheTLSFile = siteFile{
		name: "apache-tls.conf", path: "/etc/apache2/sites-enabled/systole-site-tls.conf", check: "apache2ctl -t",
	}
	nginxFile = siteFile{
		name: "nginx.conf", path: "/etc/nginx/conf.d/systole-site.conf",
		check: "nginx -t", activate: "crm resource reload web",
	}
	phpFile = siteFile{
		name: "php-fpm.conf", path: "/etc/systole/site/php-fpm.conf", activate: "crm resource reload php",
	}
	cronFile = siteFile{name: "cron.php", path: "/etc/systole/site/cron.php"}
)

// stack is a web server together with its PHP interpreter.
type stack struct {
	server, interpreter template.Package
	files               []siteFile // the first has the virtual host
	// webFiles and phpFiles are patterns for all configuration of the web server and of php-fpm, which Apache lacks.
	webFiles, phpFiles []string
}

// usualPHPSettings matches php-fpm's configuration on Debian. [Values.PHPSettings] covers other distributions.
const usualPHPSettings = "/etc/php/*/fpm"

var stacks = map[WebServer]stack{
	Apache: {
		server: template.Package{Name: "apache2", Files: servers.Apache.Programs},
		interpreter: template.Package{
			Name: "libapache2-mod-php", Files: []string{"/etc/apache2/mods-enabled/php*.load"},
		},
		files:    []siteFile{apacheFile, apacheTLSFile},
		webFiles: []string{"/etc/apache2", "/etc/php/*/apache2"},
	},
	Nginx: {
		server:      template.Package{Name: "nginx", Files: servers.Nginx.Programs},
		interpreter: template.Package{Name: "php-fpm", Files: servers.PHPFPM.Programs},
		files:       []siteFile{nginxFile, phpFile},
		webFiles:    []string{"/etc/nginx"},
		phpFiles:    []string{usualPHPSettings, phpFile.path},
	},
}

var (
	mysqlDriver = template.Package{
		Name: "php-mysql", Files: []string{"/usr/lib/php/*/mysqli.so", "/usr/lib64/php/modules/mysqli.so"},
	}
	webUnits      = slices.Concat(servers.Apache.Units, servers.Nginx.Units)
	databaseUnits = slices.Concat([]string{"mariadb.socket"}, servers.MySQL.Units)
)

// siteFiles returns the files of this release. An update adds those that a site of an earlier release lacks.
func (v *Values) siteFiles() []siteFile {
	all := slices.Concat([]siteFile{databaseFile}, stacks[v.Web].files, []siteFile{cronFile})
	for _, task := range []string{"cron", "renew", "backup"} {
		for _, unit := range []string{task + ".service", task + ".timer"} {
			all = append(all, siteFile{name: unit, path: catalog.LampUnitDir + catalog.LampUnitPrefix + unit})
		}
	}
	return all
}

func (v *Values) WebFiles() []string { return stacks[v.Web].webFiles }

func (v *Values) PHPFiles() []string { return slices.Concat(stacks[v.Web].phpFiles, v.PHPSettings) }

// serverFiles are the patterns of the servers' configuration, and of the certificates that an owner may have got by hand.
func (v *Values) serverFiles() []string {
	certificates := []string{"/etc/letsencrypt/live", "/etc/letsencrypt/archive"}
	return slices.Concat(v.WebFiles(), v.PHPFiles(), []string{databaseFile.path}, certificates)
}

// SameFiles are the patterns of all that must be alike on both machines.
func (v *Values) SameFiles() []string {
	all := v.serverFiles()
	if v.Storage.IsMirrored() {
		all = append(all, v.MirrorFile())
	}
	return all
}

// HasBackups reports whether the site has the timer for scheduled backups.
func (v *Values) HasBackups() bool { return v.Edition == lastEdition }

func (v *Values) needs() template.Needs {
	n := template.Needs{
		Packages: []template.Package{
			stacks[v.Web].server, stacks[v.Web].interpreter,
			{Name: "mariadb-server", Files: []string{v.Database}},
			{Name: "php-cli", Files: []string{inspect.PHPProgram}},
			mysqlDriver,
		},
		Users:    []string{"mysql", v.WebUser},
		Ports:    []template.Port{{Number: 80, Units: webUnits}},
		Stopped:  slices.Concat(webUnits, databaseUnits),
		AppArmor: v.appArmorRules(),
	}
	if v.App != Packaged {
		return n
	}
	theme := v.WordPress + "/wp-content/themes/*/style.css"
	n.Packages = append(n.Packages,
		template.Package{Name: "wordpress", Files: []string{v.WordPress + versionFile}},
		template.Package{Name: "wordpress-theme-twentytwentythree", Files: []string{theme}})
	n.AgentFile = v.WordPress + "/wp-config.php"
	if v.WordPress == debianWordPress {
		n.AgentFile = "/etc/wordpress/config-default.php"
	}
	return n
}

// appArmorRules returns, by program, the rules for the site's paths that the distributions' profiles do not cover.
func (v *Values) appArmorRules() map[string][]string {
	database := []string{
		databaseFile.path + " r,", catalog.LampDatabaseDir + "{,.new}/{,**} rwk,", "/run/systole-site.* r,",
		"/var/log/mysql/error.log rw,",
	}
	if v.App == Upstream {
		database = append(database, "/run/systole-site.*/* rwk,")
	}
	code := v.Docroot() + "/{,**} r,"
	web := []string{
		code, "/srv/site/{,.htaccess} r,", "/srv/site/{www,wp-content,tls}/{,**} r,", ChallengeDir + "/{,**} r,",
	}
	if v.IsFarm() {
		web = append(web, "/srv/site/acme/{,**} r,")
	}
	php := []string{
		"/srv/site/{www,wp-content,sessions,opcache}/{,**} rwk,", "/srv/site/.htaccess rwk,",
		"/srv/site/settings.php r,", "/etc/wordpress/* r,", "/run/systole-wordpress/* r,",
		"/run/mysqld/mysqld.sock rw,", "owner /tmp/** rwk,",
	}
	rules := map[string][]string{path.Base(v.Database): database}
	if v.Web == Apache {
		rules["apache2"] = slices.Concat(web, php)
		return rules
	}
	rules["nginx"] = append(web, "/run/php-site.sock rw,")
	php = append(php, phpFile.path+" r,", "/run/php-site.{pid,sock} rwk,")
	rules["php-fpm"] = append([]string{code}, php...)
	return rules
}
