package template

import "slices"

// This file is the catalog of the sites for two machines. Their texts are in sites/ and service/.

// pairSite is what a template for two machines has besides its variables.
type pairSite struct {
	// main are resources that only this site has, without the prefix of its name. The site is loaded if the cluster has one of them.
	main  []string
	needs func(values) needs
	// derive adds values that follow from the variables. It may be nil.
	derive func(values) values
	// check refuses values that do not fit together. It may be nil.
	check func(values) error
	// storage plans one machine's side of the storage, and what depends on it. It is nil for a site without data.
	storage func(*planner, int)
	update  *updating // nil if a running site cannot be updated
}

// needs are what a site asks of both machines.
type needs struct {
	packages  []debian
	modules   []string
	disk      int64               // the smallest, in bytes
	users     []string            // they own files of the site, so they need the same number on both machines
	ports     map[uint16][]string // the programs that may listen there before the site is loaded
	addresses []string            // that the cluster will have
	hosts     []string            // that must answer, as in inspect.Questions
	units     []string            // that the cluster runs
	stopped   []string            // units whose servers the cluster runs in their place
	disabled  []string            // units that must not start at boot
	apparmor  map[string][]string // the rules that a program needs if it is confined
	files     []siteFile
	timers    bool     // enable.sh starts them
	attribute string   // the node attribute without which the cluster leaves a machine alone
	foreign   string   // a file that an agent will write, and does not overwrite
	secrets   []string // passwords that nobody has to choose, each "RESOURCE PARAMETER"
}

// siteFile is a file that both machines get.
type siteFile struct {
	name     string // in sites/
	path     string // on the machines
	check    string // a script that fails if the file is not valid
	activate string // a script that makes the running site use a changed file
}

// debian is a package. It is installed if one of the patterns matches a file, whatever the distribution.
type debian struct {
	name  string
	files []string
}

var pairs = []*Template{
	{
		Name: "vip", Short: "Two machines: one virtual IP in front of nginx, HAProxy, Apache or any systemd unit; copies no data",
		pair: &pairSite{main: []string{"service"}, derive: vipValues, needs: vipNeeds},
		Variables: pairVariables(
			Variable{Name: "name", Meaning: "a name that tells this virtual IP from the cluster's other sites", Default: "none", kind: siteName, asked: never, leads: true, unsaved: true},
			Variable{Name: "service", Meaning: "the systemd unit that serves clients on the virtual IP", Default: "nginx", kind: unit, asked: always,
				found: "detected: the only such server that runs or is installed", find: findService},
			Variable{Name: "runs", Meaning: "where the unit runs: \"both\" runs it on both machines, so that only the virtual IP moves; \"once\" runs it only on the machine that has the virtual IP", Default: "both",
				kind: oneOf("both", "once"), asked: never},
			Variable{Name: "clone", Default: "new", kind: resourceID, asked: never, recorded: true, unsaved: true, find: findClone, follows: "service"},
			Variable{Name: "port", Meaning: "the port on which the server is checked", Default: "80", kind: port, asked: never, find: findServerPort, follows: "service"},
			checkVariable(findServerCheck)),
	},
	serviceTemplate(),
	{
		Name: "lvs-pair", Short: "Two machines: LVS directors for real servers that need not be members of the cluster",
		pair: &pairSite{main: []string{"directors"}, needs: func(v values) needs {
			n := needs{modules: []string{"ip_vs"}}
			if v["forward"] == "masq" {
				n.addresses = []string{v["gateway"]}
			}
			return n
		}},
		Variables: pairVariables(
			Variable{Name: "servers", Meaning: "the real servers", Default: "10.77.0.13,10.77.0.14", kind: addresses(0), asked: always},
			Variable{Name: "port", Meaning: "the port to which clients connect, and on which the real servers listen", Default: "80", kind: port},
			Variable{Name: "forward", Meaning: "how packets reach the real servers: by direct routing, NAT or a tunnel", Default: "dr", kind: oneOf("dr", "masq", "tun"), asked: always,
				found: "detected: the real servers' network", find: findForward, follows: "servers"},
			Variable{Name: "gateway", Meaning: "the real servers' default gateway: a free address in their network; this address moves with the virtual IP", Default: "10.78.0.254",
				kind: anyAddress, asked: always, when: "forward=masq"},
			Variable{Name: "check", Meaning: "the health check page, which must return status 200; use \"tcp\" to test only the connection", Default: "tcp", kind: healthCheck, asked: never, find: findCheck, follows: "port"},
			Variable{Name: "scheduler", Meaning: "the scheduling algorithm that selects a real server", Default: "wlc", kind: scheduler, asked: never}),
	},
	{
		Name: lampPair, Short: "Two machines: WordPress or another PHP site, with Apache or nginx and MariaDB or MySQL, on a mirrored disk or an NFS server; can grow into a farm behind LVS",
		pair: &pairSite{main: []string{"wordpress", "app"}, needs: lampNeeds, derive: lampValues, check: checkFarm, storage: (*planner).lampStorage, update: lampUpdating()},
		Variables: append(pairVariables(
			Variable{Name: "storage", Meaning: "where the database and the uploads are stored: either an NFS export, or a blank disk in each machine (mirrored by DRBD)", Default: "/dev/sdb",
				kind: storage, asked: always,
				found: "detected: the only blank disk of each machine", find: findDisks},
			mirrorVariable, hostnamesVariable, drbdVariable, nfsOptionsVariable,
			Variable{Name: "host", Meaning: "the host name or address in the site's URL", Default: "{address.host}", kind: webHost},
			Variable{Name: "aliases", Meaning: "the site's other host names", Default: "none", kind: hostAliases, asked: never},
			Variable{Name: "app", Meaning: "what the site runs: upstream's WordPress, which updates itself; the distribution's package wordpress; or your own site, which crm site import brings in. " +
				"Machines without that package get upstream's",
				Default: packagedApp, kind: application, asked: never, find: findApp, found: "detected: whether the package wordpress is installed"},
			Variable{Name: "archive", Meaning: "upstream's WordPress, as a tar.gz, tar.xz or zip archive", Default: upstreamArchive, kind: archive, asked: never, when: "app=upstream"},
			Variable{Name: "webroot", Meaning: "the subdirectory of your own site that visitors may see, such as public; \".\" is the whole site", Default: ".",
				kind: subdirectory, asked: never, when: "app_layout=own"},
			Variable{Name: "title", Meaning: "the title of the new site", Default: "WordPress", kind: title, asked: never, when: "app_installed=yes"},
			Variable{Name: "admin", Meaning: "WordPress's administrator", Default: "admin", kind: user, asked: never, when: "app_installed=yes"},
			Variable{Name: "admin-email", Meaning: "the administrator's mail address", Default: "root@localhost.localdomain", kind: mail, when: "app_installed=yes"},
			Variable{Name: "web", Meaning: "the web server: Apache with mod_php, or nginx with php-fpm", Default: "apache", kind: oneOf("apache", "nginx"), asked: always, find: findWeb},
			Variable{Name: "web-user", Meaning: "the user that PHP runs as", Default: "www-data", kind: user, asked: never, find: findWebUser},
			Variable{Name: "database", Meaning: "the database server binary: mariadbd, or MySQL's mysqld", Default: databases[0], kind: file, asked: never, find: findDatabase},
			Variable{Name: "wordpress", Meaning: "where WordPress is installed on both machines", Default: debianWordPress, kind: file, asked: never, when: "app=wordpress"},
			Variable{Name: "edition", Meaning: "the version of the template's files; --update raises it", Default: latestEdition,
				kind: oneOf(firstEdition, secondEdition, latestEdition), asked: never, recorded: true},
			afterCrashVariable, deadlineVariable), farmVariables...),
	},
}

// pairVariables adds the variables that all sites for two machines have.
func pairVariables(own ...Variable) []Variable {
	fencingAsked := offered
	if slices.ContainsFunc(own, func(v Variable) bool { return v.Name == afterCrash }) {
		fencingAsked = always // whoever has chosen to fence has no use for the default
	}
	rest := slices.IndexFunc(own, func(v Variable) bool { return !v.leads })
	return slices.Concat(own[:rest], []Variable{
		{Name: "address", Meaning: "the virtual IP that clients connect to; choose an unused address", Default: "10.77.0.100", kind: anyAddress, asked: always},
		{Name: "nodes", Meaning: "the two machines", Default: "a,b", kind: nodes(2, "NODE", ipv4), asked: always,
			found: "detected: the cluster's members", find: findNodes},
		{Name: "interface", Meaning: "the NIC for the virtual IP; \"auto\" selects the NIC on the same network as that address", Default: "eth0", kind: device, asked: always,
			found: "detected: the machines' networks", find: findInterface, follows: "address"},
	}, own[rest:], []Variable{
		{Name: "fencing", Meaning: "how to fence an unresponsive machine: with a new fence device, with a witness and watchdogs, with the cluster's existing fence devices, or not at all",
			Default: "none", kind: fencingKind(), find: findFencing, asked: fencingAsked, follows: afterCrash},
		{Name: "fence-options", Meaning: "the settings for crm cluster fencing setup, which asks for those that are missing", Default: "none",
			kind: fenceOptions, asked: never, when: "fencing_by=setup", follows: "fencing"},
		{Name: "bmc", Meaning: "the BMCs of the two machines", Default: "10.77.9.11,10.77.9.12", kind: addresses(2), asked: always, when: "fencing=ipmi"},
		{Name: "bmc-user", Meaning: "the BMC user that is allowed to control the power", Default: "cluster", kind: user, when: "fencing=ipmi"},
		{Name: "bmc-options", Meaning: "additional parameters for fence_ipmilan", Default: "lanplus=1", kind: parameters, asked: never, when: "fencing=ipmi"},
		{Name: "watchdog", Meaning: "the watchdog device; if a machine does not have this device, the softdog kernel module is loaded", Default: "/dev/watchdog", kind: file, asked: never, when: "fencing=watchdog"},
		{Name: "tiebreaker", Meaning: "a host that answers pings, usually the gateway; a machine that has lost contact with the other machine takes over only if it can still reach this host", Default: "none",
			kind: addressOrNone, asked: never,
			found: "detected: the default gateway", find: findTiebreaker, follows: "address"},
		{Name: "notify", Meaning: "the email address that receives problem notifications", Default: "none", kind: mailOrNone, asked: never},
		{Name: "mail-server", Meaning: "the mail server for these notifications", Default: "localhost", kind: mailServer, asked: never},
	})
}
