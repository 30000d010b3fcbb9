package examples

import "slices"

// All are the examples that crm template offers.
var All = []*Example{
	{
		Name: "ha-lamp", Short: "WordPress on six machines: two directors, two web servers and two storage machines; includes configuration files and instructions",
		dir: "ha-lamp", files: []string{"fencing.crm", "site.crm", "README.md", "files"},
		variables: []variable{
			{name: "network", meaning: "the network that contains the site's addresses and all the machines", example: "10.77.0.0/24", kind: network4,
				patterns: []string{"{}", "cidr_netmask={bits}", "{base}/{mask}"}},
			{name: "address", meaning: "the virtual IP of the site; it moves with the active director", example: "10.77.0.100", kind: ipv4, network: "network"},
			{name: "url", meaning: "the URL of the WordPress site", example: "http://{address}", kind: webSite},
			{name: "title", meaning: "the title of the new site", example: "A site that stays", kind: title, patterns: []string{"title={quoted}"}},
			{name: "admin", meaning: "the WordPress administrator's user name; the password is stored as a secret", example: "editor", kind: user, patterns: []string{"admin_user={}", "`{}`"}},
			{name: "admin-email", meaning: "the administrator's mail address", example: "editor@example.org", kind: mail},
			{name: "interface", meaning: "the NIC that connects each machine to the site's network", example: "eth0", kind: device},
			{name: "directors", meaning: "the directors: name, address and BMC address",
				example: "director-a/10.77.0.11/10.77.9.11,director-b/10.77.0.12/10.77.9.12", kind: nodes(2, "NODE/ADDRESS/BMC", ipv4), network: "network"},
			{name: "webs", meaning: "the web servers, as many as you like",
				example: "web-1/10.77.0.13/10.77.9.13,web-2/10.77.0.14/10.77.9.14", kind: nodes(0, "NODE/ADDRESS/BMC", ipv4), network: "network"},
			{name: "stores", meaning: "the two storage machines, whose disks mirror each other",
				example: "store-a/10.77.0.15/10.77.9.15,store-b/10.77.0.16/10.77.9.16", kind: nodes(2, "NODE/ADDRESS/BMC", ipv4), network: "network"},
			{name: "storage", meaning: "the NFS address from which the web servers mount wp-content; this address fails over between the two storage machines", example: "10.77.0.101", kind: ipv4, network: "network"},
			{name: "database", meaning: "the address of the database, which fails over between the two storage machines; the default is the next address after the NFS address", example: "{storage.next}", kind: ipv4, network: "network"},
			{name: "ipmi-user", meaning: "the BMC user that is allowed to control the power", example: "cluster", kind: user, patterns: []string{"username={}"}},
			{name: "disk", meaning: "an unused disk in each storage machine; any data on this disk will be erased", example: "/dev/ubdb", kind: file},
			{name: "data", meaning: "where the mirrored disk is mounted", example: "/srv/site", kind: file},
			{name: "tables", meaning: "the database directory on each storage machine, on a local disk", example: "/srv/mysql", kind: file},
			{name: "wordpress", meaning: "where WordPress is installed on the web servers", example: "/srv/wordpress", kind: file},
			{name: "web-user", meaning: "the user that nginx and PHP run as: www-data on Debian, apache on RHEL-like systems", example: "www-data", kind: user},
			{name: "php-settings", meaning: "PHP's configuration directory; on RHEL-like systems, use /etc/php.d", example: "/etc/php/8.2/fpm/conf.d", kind: file},
			{name: "php-workers", meaning: "the number of concurrent PHP requests on each web server", example: "8", kind: count, patterns: []string{"pm.max_children = {}"}},
			{name: "mariadbd", meaning: "the MariaDB server binary; on RHEL-like systems, use /usr/libexec/mariadbd", example: "/usr/sbin/mariadbd", kind: file},
			{name: "buffer-pool", meaning: "the size of MariaDB's buffer pool; use half of a storage machine's memory", example: "64M", kind: size, patterns: []string{"innodb_buffer_pool_size = {}"}},
		},
	},
	lvs("lvs-dr", "Load balancing by direct routing: two directors and their web servers on the same network", "lvs-dr", "site.crm",
		variable{name: "address", meaning: meansAddress, example: "10.77.0.100", kind: ipv4},
		variable{name: "interface", meaning: "the directors' NIC", example: "eth0", kind: device},
		variable{name: "webs", meaning: meansWebs, example: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
	lvs("lvs-dr-ipv6", "Load balancing by direct routing over IPv6", "lvs-dr-ipv6", "site.crm",
		variable{name: "address", meaning: meansAddress, example: "fd77::100", kind: ipv6},
		variable{name: "interface", meaning: "the directors' NIC", example: "eth0", kind: device},
		variable{name: "webs", meaning: meansWebs, example: "web-1/fd77::13,web-2/fd77::14", kind: nodes(0, "NODE/ADDRESS", ipv6)}),
	lvs("lvs-nat", "Load balancing with NAT: the clients are on one network, and the web servers are on another network behind the directors", "lvs-nat", "site.crm",
		variable{name: "address", meaning: meansAddress, example: "10.77.0.100", kind: ipv4},
		variable{name: "interface", meaning: "the directors' client-facing NIC", example: "eth0", kind: device},
		variable{name: "web-interface", meaning: "the NIC that connects each director to the web servers' network", example: "eth1", kind: device},
		variable{name: "web-network", meaning: "the network of the web servers", example: "10.78.0.0/24", kind: network4, patterns: []string{"cidr_netmask={bits}"}},
		variable{name: "gateway", meaning: "the web servers' default gateway; it moves with the virtual IP", example: "10.78.0.254", kind: ipv4, network: "web-network"},
		variable{name: "webs", meaning: meansWebs, example: "web-1/10.78.0.13,web-2/10.78.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4), network: "web-network"}),
	lvs("lvs-nat-one-network", "Load balancing by NAT, with all machines on one network", "lvs-nat", "one-network.crm",
		variable{name: "address", meaning: meansAddress, example: "10.77.0.100", kind: ipv4},
		variable{name: "interface", meaning: "the directors' NIC", example: "eth0", kind: device},
		variable{name: "gateway", meaning: "the gateway address through which the web servers send their replies to the active director", example: "10.77.0.254", kind: ipv4},
		variable{name: "webs", meaning: meansWebs, example: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
	lvs("lvs-tun", "Load balancing over IP tunnels: web servers on any network", "lvs-tun", "site.crm",
		variable{name: "address", meaning: meansAddress, example: "10.77.0.100", kind: ipv4},
		variable{name: "interface", meaning: "the directors' NIC", example: "eth0", kind: device},
		variable{name: "webs", meaning: meansWebs, example: "web-1/10.77.0.13,web-2/10.77.0.14", kind: nodes(0, "NODE/ADDRESS", ipv4)}),
}

const (
	meansAddress = "the virtual IP that clients connect to; it moves with the active director"
	meansWebs    = "the name and address of each web server; list as many as you like"
)

// lvs returns a load balancing example with its own variables, plus those that all such examples have.
func lvs(name, short, dir, script string, own ...variable) *Example {
	ports := []string{":{}"}
	if dir == "lvs-nat" {
		ports = append(ports, "ports={}") // in the policy routing rule for replies
	}
	return &Example{Name: name, Short: short, dir: dir, files: []string{script}, variables: slices.Concat(own, []variable{
		{name: "directors", meaning: "the directors", example: "director-a,director-b", kind: nodes(2, "NODE", ipv4)},
		{name: "port", meaning: "the port that clients connect to and nginx listens on", example: "80", kind: port, patterns: ports},
		{name: "check", meaning: "the health check page; a healthy web server returns status 200 for this page", example: "/", kind: webPath, patterns: []string{"http path={}"}},
		{name: "scheduler", meaning: "the scheduling algorithm that selects a web server", example: "wrr", kind: scheduler, patterns: []string{"scheduler={}"}},
	})}
}
