package oracle

// fault is something that goes wrong on a machine.
type fault struct {
	name          string
	sites         []siteKind
	on            []victims
	cause, repair string // scripts; a repair may come after a reboot, so its commands may fail
}

// victims are the machines that a fault strikes.
type victims string

const (
	active      victims = "the active machine"
	standby     victims = "the standby"
	both        victims = "both machines"
	oneServer   victims = "one real server"
	bothServers victims = "both real servers"
)

var (
	allSites  = []siteKind{vip, shop, service, database, lvsPair}
	httpSites = []siteKind{vip, shop, service, lvsPair}
	webSites  = []siteKind{vip, shop, service}
	appSites  = []siteKind{shop}
	dataSites = []siteKind{service}
	databases = []siteKind{database}
	lvsSites  = []siteKind{lvsPair}

	onActive  = []victims{active}
	anywhere  = []victims{active, standby, standby, both} // a standby's faults are the harder ones to find
	either    = []victims{active, standby}
	anyServer = []victims{oneServer, bothServers}
)

// Parts of the scripts.
const (
	flush            = "iptables -P INPUT ACCEPT; iptables -F"
	restore          = "cp -a /root/etc /; "
	restart          = "systemctl try-restart nginx || true; "
	signalNginx      = "systemctl kill nginx --signal "
	restartApp       = "systemctl kill app --signal KILL; systemctl restart app; "
	restoreApp       = "install -m 644 /root/shop.php /var/pages; "
	useUpConnections = `setsid sh -c 'for i in $(seq 12); do sleep 600 | psql -h ` + address + ` -U shop postgres & sleep 0.2; done; wait' >/dev/null 2>&1 &
		echo $! >/run/hog.pid; sleep 3`
	repairDatabase = "sed -i -E 's/^#(host all shop|listen_addresses = ...$)/\\1/' /etc/postgresql/*/main/p*.conf && systemctl try-restart " + postgres
	// A real server has no systemd.
	killServer    = "kill -9 -$(cat /run/nginx.pid) || true; "
	restartServer = killServer + "sleep 1; nginx"
	// hang mounts a file system whose server never answers.
	hang = `[ -c /dev/fuse ] || mknod /dev/fuse c 10 229; exec 3<>/dev/fuse
		mount -ic -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung /srv/pages
		setsid sleep 600 >/dev/null 2>&1 & echo $! >/run/hung.pid`
)

func edit(expression string) string {
	return `sed -i "` + expression + `" $(find /etc/nginx -type f); `
}
func listen(at string) string { return edit("s/listen 80/listen " + at + "/") }
func editDatabase(file, expression string) string {
	return "sed -i '" + expression + "' /etc/postgresql/*/main/" + file + "; "
}
func fill(dir string) string { return "cat /dev/zero >" + dir + "/filler || true" }
func certificate(name string) string {
	return "cp /root/" + name + ".pem /etc/ssl/site/cert.pem; "
}

// faults has the faults by their kind. It leaves out what only a drill or a monitor outside can find:
// a firewall that admits the peer but not the clients, and a standby's rule that names the virtual IP.
var faults = map[string][]fault{
	"firewall": {
		{"drops port 80", httpSites, anywhere, "iptables -A INPUT -i eth0 -p tcp --dport 80 -j DROP", flush},
		{"rejects port 80", httpSites, anywhere, "iptables -A INPUT -i eth0 -p tcp --dport 80 -j REJECT", flush},
		{"drops port 443", webSites, anywhere, "iptables -A INPUT -i eth0 -p tcp --dport 443 -j DROP", flush},
		{"drops the database's port", databases, anywhere, "iptables -A INPUT -i eth0 -p tcp --dport 5432 -j DROP", flush},
		{"drops the answers", webSites, anywhere, "iptables -A OUTPUT -o eth0 -p tcp --sport 80 -j DROP", flush},
		{"drops the virtual IP", allSites, onActive, "iptables -A INPUT -i eth0 -p tcp -d " + address + " -j DROP", flush},
		{"drops an unused port", allSites, either, "iptables -A INPUT -p tcp --dport 25 -j DROP", flush},
		{"admits only the cluster", allSites, anywhere, `for p in tcp udp; do iptables -A INPUT -p $p --dport 7737 -j ACCEPT; done
			iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
			iptables -A INPUT -p tcp --sport 7737 -j ACCEPT; iptables -P INPUT DROP`, flush},
	},
	"default route": {
		{"is missing", allSites, anywhere, "ip route del default", "ip route replace default via " + router},
	},
	"application": {
		{"is stopped", appSites, anywhere, "systemctl stop app", restartApp},
		{"is frozen", appSites, anywhere, "systemctl kill app --signal STOP", restartApp},
		{"has a fatal error", appSites, anywhere, "echo '<?php missing();' >/srv/pages/shop.php", restoreApp},
		{"is stuck", appSites, anywhere, "echo '<?php sleep(600);' >/srv/pages/shop.php", restoreApp + restartApp},
		{"is unreadable", appSites, anywhere, "chmod 600 /srv/pages/shop.php", restoreApp},
		{"has lost its socket", appSites, anywhere, "rm /run/app.sock", restartApp},
	},
	"database": {
		{"is killed", databases, onActive, "systemctl kill " + postgres + " --signal KILL", ""},
		{"is frozen", databases, onActive, "systemctl kill " + postgres + " --signal STOP", "systemctl kill " + postgres + " --signal CONT"},
		{"has no connection left", databases, onActive, useUpConnections, "kill -- -$(cat /run/hog.pid)"},
		{"admits no host", databases, onActive, editDatabase("pg_hba.conf", "s/^host all shop/#&/") + "systemctl reload " + postgres, repairDatabase},
		{"listens on loopback", databases, onActive, editDatabase("postgresql.conf", "s/^listen_addresses/#&/") + "systemctl --no-block restart " + postgres, repairDatabase},
		{"is not installed", databases, anywhere, "mv /usr/bin/pg_ctlcluster /usr/bin/removed", "mv /usr/bin/removed /usr/bin/pg_ctlcluster"},
	},
	"listen address": {
		{"is loopback", webSites, anywhere, listen("127.0.0.1:80") + restart, restore + restart},
		{"is the machine's own", webSites, anywhere, listen("127.0.0.1:80; listen $OWN:80") + restart, restore + restart},
		{"has another port", webSites, anywhere, listen("8080") + restart, restore + restart},
		{"is loopback for TLS", webSites, anywhere, edit("s/listen 443/listen 127.0.0.1:443/") + restart, restore + restart},
		{"is loopback", lvsSites, anyServer, listen("127.0.0.1:80") + restartServer, restore + restartServer},
		{"is the machine's own", lvsSites, []victims{bothServers}, listen("$OWN:80") + restartServer, restore + restartServer},
	},
	"server": {
		{"is killed", webSites, anywhere, signalNginx + "KILL || true", ""},
		{"is frozen", webSites, anywhere, signalNginx + "STOP || true", signalNginx + "CONT"},
		{"is masked", webSites, anywhere, "systemctl mask --now nginx", "systemctl unmask nginx"},
		{"is not installed", webSites, anywhere, "mv /usr/sbin/nginx /usr/sbin/removed", "mv /usr/sbin/removed /usr/sbin/nginx"},
		{"has no account", webSites, anywhere, "sed -i /^www-data:/d /etc/passwd", restore + restartApp},
		{"is killed", lvsSites, anyServer, killServer, restartServer},
		{"is frozen", lvsSites, anyServer, "kill -STOP -$(cat /run/nginx.pid)", restartServer},
	},
	"configuration": {
		{"has a typo", webSites, anywhere, edit("s/listen/lisen/"), restore},
		{"has a typo at a restart", webSites, anywhere, edit("s/listen/lisen/") + restart, restore},
		{"names a missing root", webSites, anywhere, edit("s,/srv/pages,/srv/none,") + restart, restore + restart},
		{"answers 503", webSites, either, edit("s/listen 80;/& return 503;/") + restart, restore + restart},
		{"answers 503", lvsSites, anyServer, edit("s/listen 80;/& return 503;/") + restartServer, restore + restartServer},
		{"of IPVS is cleared", lvsSites, anywhere, "ipvsadm --clear", ""},
		{"lacks the virtual IP", lvsSites, []victims{bothServers},
			"ip address del " + address + "/32 dev lo", "ip address add " + address + "/32 dev lo"},
	},
	"mount": {
		{"of the pages is missing", webSites, anywhere, "umount -l /srv/pages", "mountpoint /srv/pages || mount --bind /var/pages /srv/pages"},
		{"of the pages hangs", webSites, anywhere, hang, "kill $(cat /run/hung.pid) && umount -cl /srv/pages"},
		{"hides the configuration", webSites, anywhere, "mount -t tmpfs empty /etc/nginx", "umount -l /etc/nginx"},
		{"of the logs is read-only", webSites, anywhere, "mount --bind -o ro /var/log/nginx /var/log/nginx", "umount -l /var/log/nginx"},
		{"of the data is read-only", dataSites, onActive, "mount -o remount,ro /srv/systole/web", ""},
	},
	"disk": {
		{"of /run is full", allSites, anywhere, fill("/run"), "rm /run/filler"},
		{"of /var is full", allSites, anywhere, fill("/var"), "rm /var/filler"},
		{"of the data is full", dataSites, onActive, fill("/srv/uploads"), "rm /srv/uploads/filler"},
		{"of the data is missing", dataSites, []victims{standby}, "rm /dev/loop[0-9]*", "grep mknod /etc/rc.local | sh"},
	},
	"certificate": {
		{"has expired", webSites, anywhere, certificate("expired") + restart, restore + restart},
		{"is not yet valid", webSites, anywhere, certificate("future") + restart, restore + restart},
		{"is missing", webSites, anywhere, "rm /etc/ssl/site/cert.pem", restore},
		{"has an empty key", webSites, anywhere, ": >/etc/ssl/site/key.pem", restore},
	},
}
