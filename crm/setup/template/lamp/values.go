package lamp

import (
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/servers"
)

// This file defines the variables of lamp-pair. Each has a field in Values, and an entry that binds it.

// Values holds the variables of one site. The Meaning texts in the functions below describe the fields.
type Values struct {
	template.Pair
	Host    string
	Aliases []string

	App       App
	Archive   string // only with [Upstream]
	WordPress string // only with [Packaged]: its directory
	Webroot   string // not with [Packaged]

	// These apply only to WordPress, not to [Own].
	Title      string
	Admin      string
	AdminEmail string

	Web      WebServer
	WebUser  string
	Database string // the server's program
	Edition  Edition
	// PHPSettings are the files and directories that php-fpm reads, unless they are the usual ones.
	PHPSettings []string

	// The site is a farm if one of these roles has a machine.
	Webs      NodeSet
	PHP       NodeSet
	Directors NodeSet
	// Only in a farm.
	ShareAddress netip.Addr // zero if it is derived from the virtual IP
	Machines     []NodeAddress
}

// App says where the application comes from: a WordPress archive, the distribution's package, or the owner's import.
type App string

const (
	Upstream App = "upstream"
	Packaged App = "wordpress"
	Own      App = "own"
)

type WebServer string

const (
	Apache WebServer = "apache"
	Nginx  WebServer = "nginx"
)

// Edition is the saved layout version of a site. It identifies the release that set the site up, for releases that did not
// record their rendered texts. Later releases do record them, so no new edition is needed.
type Edition string

const (
	firstEdition  Edition = "1" // release 1.0.0
	secondEdition Edition = "2" // release 1.1.0
	lastEdition   Edition = "3"
)

// ArchiveVariable is the variable for WordPress's archive: a URL, or a file with an absolute path.
const ArchiveVariable = "archive"

const (
	hostVariable       = "host"
	websVariable       = "webs"
	phpVariable        = "php"
	directorsVariable  = "directors"
	appVariable        = "app"
	webrootVariable    = "webroot"
	titleVariable      = "title"
	adminVariable      = "admin"
	adminEmailVariable = "admin-email"
	webVariable        = "web"
	wordPressVariable  = "wordpress"
	editionVariable    = "edition"
	shareVariable      = "share-address"
	machinesVariable   = "machines"
)

func (v *Values) Variables(c template.Cluster) []form.Variable {
	storage := v.StorageVariable(c, template.MirrorOrNFS, "where the database and the uploads are stored: "+
		"either an NFS export, or a blank disk in each machine (mirrored by DRBD)")
	return slices.Concat(v.AddressVariables(c, form.ForNewMachine),
		[]form.Variable{storage}, v.MirrorVariables(c), []form.Variable{v.NFSVariable()},
		v.appVariables(c), v.serverVariables(c), v.Fencing.CrashVariables(c), v.FencingVariables(c, v.Workload),
		v.farmVariables(c))
}

var (
	archiveKind = form.Matching[string]("a file or a URL",
		`^(https?://[\w.:\[\]-]+/[\w.~/+%=&?-]*|/[\p{L}\p{N} ()@,._~/+-]+)$`, "/root/wordpress.tar.gz")
	aliasKind = form.Matching[string]("a host name or an address",
		`^((\*\.)?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9a-f:]+\])$`, "www.example.org")
	subdirectory = form.Matching[string]("a subdirectory", `^(\.|\w[\w.-]*(/\w[\w.-]*)*)$`, "public")
)

func (v *Values) onlyWith(text string, apps ...App) form.Condition {
	return form.Condition{Text: text, Holds: func() bool { return slices.Contains(apps, v.App) }}
}

func (v *Values) appVariables(c template.Cluster) []form.Variable {
	installed := v.onlyWith("app=wordpress or app=upstream", Packaged, Upstream)
	return []form.Variable{{
		Name: hostVariable, Value: form.Bind(&v.Host, form.Host),
		Meaning: "the host name or address in the site's URL",
		Default: "{address.host}", Derive: func() string { return form.AsHost(v.Address) }, Update: form.Changeable,
	}, {
		Name: "aliases", Value: form.Bind(&v.Aliases, form.ZeroAs("none", form.List("host names", aliasKind))),
		Meaning: "the site's other host names; *.example.org stands for all subdomains",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: appVariable, Value: form.Bind(&v.App, form.OneOf(Upstream, Packaged, Own)),
		Meaning: "what the site runs: upstream's WordPress, which updates itself; the distribution's package " +
			"wordpress; or your own site, which crm site import brings in. " +
			"Machines without that package get upstream's",
		Default: string(Packaged), Asked: form.Never, Update: form.Changeable,
		Find:    func() string { return string(findApp(c)) },
		FoundBy: "detected: whether the package wordpress is installed",
	}, {
		Name: ArchiveVariable, Value: form.Bind(&v.Archive, archiveKind),
		Meaning: "upstream's WordPress, as a tar.gz, tar.xz or zip archive",
		Default: "https://wordpress.org/latest.tar.gz", Asked: form.Never, Update: form.Changeable,
		When: v.onlyWith("app=upstream", Upstream),
	}, {
		Name: webrootVariable, Value: form.Bind(&v.Webroot, subdirectory),
		Meaning: `the subdirectory of your own site that visitors may see, such as public; "." is the whole site`,
		Default: ".", Asked: form.Never, Update: form.Changeable,
		When: v.onlyWith("app=own or app=upstream", Own, Upstream),
	}, {
		Name: titleVariable, Value: form.Bind(&v.Title, form.Line),
		Meaning: "the title of the new site",
		Default: "WordPress", Asked: form.Never, When: installed,
	}, {
		Name: adminVariable, Value: form.Bind(&v.Admin, form.User),
		Meaning: "WordPress's administrator",
		Default: "admin", Asked: form.Never, When: installed,
	}, {
		Name: adminEmailVariable, Value: form.Bind(&v.AdminEmail, form.Mail),
		Meaning: "the administrator's mail address",
		Default: "root@localhost.localdomain", When: installed,
	}}
}

var webUsers = []string{"www-data", "apache"}

func (v *Values) serverVariables(c template.Cluster) []form.Variable {
	webUser := func(m inspect.Machine) string { return template.First(webUsers, m.Users) }
	database := func(m inspect.Machine) string { return template.First(servers.MySQL.Programs, m.Files) }
	return []form.Variable{{
		Name: webVariable, Value: form.Bind(&v.Web, form.OneOf(Apache, Nginx)),
		Meaning: "the web server: Apache with mod_php, or nginx with php-fpm",
		Default: string(Apache), Asked: form.Required, Find: func() string { return string(findWeb(c)) },
	}, {
		Name: "php-settings", Value: form.Bind(&v.PHPSettings, form.Or("none", form.List("paths", form.File))),
		Default: "none", Asked: form.Never, Internal: true, DescribesMachines: true,
		Find: func() string { return v.findPHPSettings(c) },
		When: form.Condition{Text: "web=nginx", Holds: func() bool { return v.Web == Nginx }},
	}, {
		Name: "web-user", Value: form.Bind(&v.WebUser, form.User),
		Meaning: "the user that PHP runs as",
		Default: webUsers[0], Asked: form.Never, DescribesMachines: true,
		Find: func() string { return v.CommonValue(c, webUser) },
	}, {
		Name: "database", Value: form.Bind(&v.Database, form.File),
		Meaning: "the database server binary: mariadbd, or MySQL's mysqld",
		Default: servers.MySQL.Programs[0], Asked: form.Never, Find: func() string { return v.CommonValue(c, database) },
	}, {
		Name: wordPressVariable, Value: form.Bind(&v.WordPress, form.File),
		Meaning: "where WordPress is installed on both machines",
		Default: debianWordPress, Asked: form.Never, When: v.onlyWith("app=wordpress", Packaged),
	}, {
		Name: editionVariable, Value: form.Bind(&v.Edition, form.OneOf(firstEdition, secondEdition, lastEdition)),
		Default: string(lastEdition), Asked: form.Never, Update: form.Changeable, Internal: true, Provisional: true,
	}}
}

func (v *Values) farmVariables(c template.Cluster) []form.Variable {
	return []form.Variable{{
		Name: websVariable, Value: form.Bind(&v.Webs, nodeSet),
		Meaning: "the machines that serve visitors behind LVS; with none, the active machine serves alone",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: phpVariable, Value: form.Bind(&v.PHP, nodeSet),
		Meaning: "the machines that run PHP for nginx; with none, each web machine runs its own",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: directorsVariable, Value: form.Bind(&v.Directors, nodeSet),
		Meaning: "the machines that can be the LVS director; with none, it is the active machine",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: shareVariable, Value: form.Bind(&v.ShareAddress, form.Or("auto", form.Exclusive(shareAddress))),
		Meaning: `a free address at which a farm reaches the active machine; "auto" is one that no router forwards`,
		Default: "auto", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: machinesVariable, Value: form.Bind(&v.Machines, form.Or("none", nodeAddressList)),
		Meaning: "the addresses and NICs of a farm's machines, in the network of the virtual IP",
		Default: "none", Asked: form.Never, Update: form.Changeable, Provisional: true, DescribesMachines: true,
		Find: func() string { return v.findAddresses(c) }, FoundBy: "detected: the machines' networks",
	}}
}

// imply sets a missing app from archive= or wordpress=, each of which applies to only one value of app.
func imply(answers form.Answers) {
	switch {
	case answers[appVariable] != "":
	case answers[ArchiveVariable] != "":
		answers[appVariable] = string(Upstream)
	case answers[wordPressVariable] != "":
		answers[appVariable] = string(Packaged)
	}
}

// upgradeAnswers adds what releases 1.0.0 and 1.1.0 did not save.
func upgradeAnswers(saved form.Answers) {
	if saved[editionVariable] == "" {
		saved[editionVariable] = string(firstEdition)
	}
	if saved[appVariable] == "" {
		saved[appVariable] = string(Packaged)
	}
	if saved[appVariable] == string(Own) && saved[webrootVariable] == "" {
		saved[webrootVariable] = "."
	}
}

// findApp chooses the distribution's WordPress if any machine has it installed.
func findApp(c template.Cluster) App {
	if c.Any(func(m inspect.Machine) bool { return template.HasFile(m, debianWordPress+versionFile) }) {
		return Packaged
	}
	return Upstream
}

// findWeb detects the installed web server, or returns "" if both are installed. With neither, it chooses Apache.
func findWeb(c template.Cluster) WebServer {
	switch {
	case !c.Any(stacks[Nginx].server.InstalledOn):
		return Apache
	case !c.Any(stacks[Apache].server.InstalledOn):
		return Nginx
	}
	return ""
}
