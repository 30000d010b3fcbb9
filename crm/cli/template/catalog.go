package template

import "slices"

// All are the templates.
var All = slices.Concat(pairs, fromExamples)

var fromExamples = []*Template{
	{
		Name: "ha-lamp", Short: "WordPress on six machines: two directors, two web servers and two storage machines; includes configuration files and instructions",
		dir: "ha-lamp", files: []string{"fencing.crm", "site.crm", "README.md", "files"},
		Variables: []Variable{
			{Name: "network", Meaning: "the network that contains the site's addresses and all the machines; wp-content is exported to this network over NFS", Default: "10.77.0.0/24", kind: network4,
				forms: []string{"{}", "cidr_netmask={bits}", "{base}/{mask}"}},
			{Name: "address", Meaning: "the virtual IP of the site; it moves with the active director", Default: "10.77.0.100", kind: ipv4, in: "network"},
			{Name: "url", Meaning: "the URL of the WordPress site", Default: "http://{address}", kind: webSite},
			{Name: "title", Meaning: "the title of the new site", Default: "A site that stays", kind: title, forms: []string{`title="{}"`}},
			{Name: "admin", Meaning: "the WordPress administrator's user name; the password is stored as a secret", Default: "editor", kind: user, forms: []string{"admin_user={}", "`{}`"}},
			{Name: "admin-email", Meaning: "the administrator's mail address", Default: "editor@example.org", kind: mail},
			{Name: "interface", Meaning: "the NIC that connects each machine to the site's network", Default: "eth0", kind: device},
			{Name: "directors", Meaning: "the directors: name, address and BMC address",
				Default: "director-a/10.77.0.11/10.77.9.11,director-b/10.77.0.12/10.77.9.12", kind: nodes(2, "NODE/ADDRESS/BMC", ipv4), in: "network"},
			{Name: "webs", Meaning: "the web servers, as many as you like",
				Default: "web-1/10.77.0.13/10.77.9.13,web-2/10.77.0.14/10.77.9.14", kind: nodes(0, "NODE/ADDRESS/BMC", ipv4), in: "network"},
			{Name: "stores", Meaning: "the two storage machines, whose disks mirror each other",
				Default: "store-a/10.77.0.15/10.77.9.15,store-b/10.77.0.16/10.77.9.16", kind: nodes(2, "NODE/ADDRESS/BMC", ipv4), in: "network"},
			{Name: "storage", Meaning: "the NFS address from which the web servers mount wp-content; this address fails over between the two storage machines", Default: "10.77.0.101", kind: ipv4, in: "network"},
			{Name: "database", Meaning: "the address of the database, which fails over between the two storage machines; the default is the next address after the NFS address", Default: "{storage.next}", kind: ipv4, in: "network"},
			{Name: "ipmi-user", Meaning: "the BMC user that is allowed to control the power", Default: "cluster", kind: user, forms: []string{"username={}"}},
			{Name: "disk", Meaning: "an unused disk in each storage machine; any data on this disk will be erased", Default: "/dev/ubdb", kind: file},
			{Name: "data", Meaning: "where the mirrored disk is mounted", Default: "/srv/site", kind: file},
			{Name: "tables", Meaning: "the database directory on each storage machine, on a local disk", Default: "/srv/mysql", kind: file},
			{Name: "wordpress", Meaning: "where WordPress is installed on the web servers", Default: "/srv/wordpress", kind: file},
			{Name: "web-user", Meaning: "the user that nginx and PHP run as: www-data on Debian, apache on RHEL-like systems", Default: "www-data", kind: user},
			{Name: "php-settings", Meaning: "PHP's configuration directory; on RHEL-like systems, use /etc/php.d", Default: "/etc/php/8.2/fpm/conf.d", kind: file},
			{Name: "php-workers", Meaning: "the number of concurrent PHP requests on each web server", Default: "8", kind: count, forms: []string{"pm.max_children = {}"}},
			{Name: "mariadbd", Meaning: "the MariaDB server binary; on RHEL-like systems, use /usr/libexec/mariadbd", Default: "/usr/sbin/mariadbd", kind: file},
			{Name: "buffer-pool", Meaning: "the size of MariaDB's buffer pool; use half of a storage machine's memory", Default: "64M", kind: size, forms: []string{"innodb_buffer_pool_size = {}"}},
		},
	},
	lvs("lvs-dr", "Load balancing by direct routing: two directors and their web servers on the same network", "lvs-dr", "site.crm",
		Variable{Name: "address", Meaning: meansAddress, Default: "10.77.0.100", kind: ipv4},
		Variable{Name: "interface", Meaning: "the directors' NIC", Default: "eth0", kind: device},
		Variable{Name: "webs", Meaning: meansWebs, Default: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
	lvs("lvs-dr-ipv6", "Load balancing by direct routing over IPv6", "lvs-dr-ipv6", "site.crm",
		Variable{Name: "address", Meaning: meansAddress, Default: "fd77::100", kind: ipv6},
		Variable{Name: "interface", Meaning: "the directors' NIC", Default: "eth0", kind: device},
		Variable{Name: "webs", Meaning: meansWebs, Default: "web-1/fd77::13,web-2/fd77::14", kind: nodes(0, "NODE/ADDRESS", ipv6)}),
	lvs("lvs-nat", "Load balancing with NAT: the clients are on one network, and the web servers are on another network behind the directors", "lvs-nat", "site.crm",
		Variable{Name: "address", Meaning: meansAddress, Default: "10.77.0.100", kind: ipv4},
		Variable{Name: "interface", Meaning: "the directors' client-facing NIC", Default: "eth0", kind: device},
		Variable{Name: "web-interface", Meaning: "the NIC that connects each director to the web servers' network", Default: "eth1", kind: device},
		Variable{Name: "web-network", Meaning: "the network of the web servers", Default: "10.78.0.0/24", kind: network4, forms: []string{"cidr_netmask={bits}"}},
		Variable{Name: "gateway", Meaning: "the web servers' default gateway; it moves with the virtual IP", Default: "10.78.0.254", kind: ipv4, in: "web-network"},
		Variable{Name: "webs", Meaning: meansWebs, Default: "web-1/10.78.0.13,web-2/10.78.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4), in: "web-network"}),
	lvs("lvs-nat-one-network", "Load balancing by NAT, with all machines on one network", "lvs-nat", "one-network.crm",
		Variable{Name: "address", Meaning: meansAddress, Default: "10.77.0.100", kind: ipv4},
		Variable{Name: "interface", Meaning: "the directors' NIC", Default: "eth0", kind: device},
		Variable{Name: "gateway", Meaning: "the gateway address through which the web servers send their replies to the active director", Default: "10.77.0.254", kind: ipv4},
		Variable{Name: "webs", Meaning: meansWebs, Default: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
	lvs("lvs-tun", "Load balancing over IP tunnels: web servers on any network", "lvs-tun", "site.crm",
		Variable{Name: "address", Meaning: meansAddress, Default: "10.77.0.100", kind: ipv4},
		Variable{Name: "interface", Meaning: "the directors' NIC", Default: "eth0", kind: device},
		Variable{Name: "webs", Meaning: meansWebs, Default: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
}

const (
	meansAddress = "the virtual IP that clients connect to; it moves with the active director"
	meansWebs    = "the name and address of each web server; list as many as you like"
)

// lvs is a template of load balancing; what all of them have in common is added.
func lvs(name, short, dir, script string, own ...Variable) *Template {
	ports := []string{":{}"}
	if dir == "lvs-nat" {
		ports = append(ports, "ports={}") // the rule of routing that takes the answers back
	}
	return &Template{Name: name, Short: short, dir: dir, files: []string{script}, Variables: slices.Concat(own, []Variable{
		{Name: "directors", Meaning: "the directors", Default: "director-a,director-b", kind: nodes(2, "NODE", ipv4)},
		{Name: "port", Meaning: "the port that clients connect to and nginx listens on", Default: "80", kind: port, forms: ports},
		{Name: "check", Meaning: "the health check page; a healthy web server returns status 200 for this page", Default: "/", kind: webPath, forms: []string{"http path={}"}},
		{Name: "scheduler", Meaning: "the scheduling algorithm that selects a web server", Default: "wrr", kind: scheduler, forms: []string{"scheduler={}"}},
	})}
}
