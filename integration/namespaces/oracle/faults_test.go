package oracle

// fault is something that goes wrong on a machine.
type fault struct {
	name          string
	sites         []template
	on            []victims
	evidence      evidence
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

// evidence says how soon the cluster must know of a fault.
type evidence int

const (
	slow      evidence = iota // at once with --check, and otherwise after minutes
	quick                     // at once with --check, and otherwise within quickDelay if it is an outage
	monitored                 // within quickDelay: a monitor or the daemon finds and announces it, and --check hastens neither
)

var (
	allSites  = []template{vip, service, lvsPair}
	webSites  = []template{vip, service}
	dataSites = []template{service}
	lvsSites  = []template{lvsPair}

	anywhere  = []victims{active, standby, standby, both} // a standby's faults are the harder ones to find
	either    = []victims{active, standby}
	anyServer = []victims{oneServer, bothServers}
)

// Parts of the scripts.
const (
	flush       = "iptables -P INPUT ACCEPT; iptables -F"
	restore     = "cp -a /root/etc /; "
	restart     = "systemctl try-restart nginx || true; "
	signalNginx = "systemctl kill nginx --signal "
	// A real server has no systemd.
	killServer    = "kill -9 -$(cat /run/nginx.pid) || true; "
	restartServer = killServer + "sleep 1; nginx"
	// hang mounts a file system whose server never answers.
	hang = `[ -c /dev/fuse ] || mknod /dev/fuse c 10 229; exec 3<>/dev/fuse
		mount -ic -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung /srv/pages
		setsid sleep 600 >/dev/null 2>&1 & echo $! >/run/hung.pid`
)

func edit(expression string) string { return "sed -i '" + expression + "' /etc/nginx/nginx.conf; " }
func listen(at string) string {
	return `sed -i "s/listen 80/listen ` + at + `/" /etc/nginx/nginx.conf; `
}
func fill(dir string) string { return "cat /dev/zero >" + dir + "/filler || true" }
func certificate(name string) string {
	return "cp /root/" + name + ".pem /etc/ssl/site/cert.pem; "
}

// faults has the faults by their kind. It leaves out what only a drill or a monitor outside can find:
// a firewall that admits the peer but not the clients, and a standby's rule that names the virtual IP.
var faults = map[string][]fault{
	"firewall": {
		{"drops port 80", allSites, anywhere, quick, "iptables -A INPUT -i eth0 -p tcp --dport 80 -j DROP", flush},
		{"rejects port 80", allSites, anywhere, quick, "iptables -A INPUT -i eth0 -p tcp --dport 80 -j REJECT", flush},
		{"drops port 443", webSites, anywhere, quick, "iptables -A INPUT -i eth0 -p tcp --dport 443 -j DROP", flush},
		{"drops the answers", webSites, anywhere, quick, "iptables -A OUTPUT -o eth0 -p tcp --sport 80 -j DROP", flush},
		{"drops the virtual IP", allSites, []victims{active}, quick, "iptables -A INPUT -i eth0 -p tcp -d " + address + " -j DROP", flush},
		{"drops an unused port", allSites, either, quick, "iptables -A INPUT -p tcp --dport 25 -j DROP", flush},
		{"admits only the cluster", allSites, anywhere, quick, `for p in tcp udp; do iptables -A INPUT -p $p --dport 7737 -j ACCEPT; done
			iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
			iptables -A INPUT -p tcp --sport 7737 -j ACCEPT; iptables -P INPUT DROP`, flush},
	},
	"listen address": {
		{"is loopback", webSites, anywhere, quick, listen("127.0.0.1:80") + restart, restore + restart},
		{"is the machine's own", webSites, anywhere, quick, listen("127.0.0.1:80; listen $OWN:80") + restart, restore + restart},
		{"has another port", webSites, anywhere, quick, listen("8080") + restart, restore + restart},
		{"is loopback for TLS", webSites, anywhere, quick, edit("s/listen 443/listen 127.0.0.1:443/") + restart, restore + restart},
		{"is loopback", lvsSites, anyServer, quick, listen("127.0.0.1:80") + restartServer, restore + restartServer},
		{"is the machine's own", lvsSites, []victims{bothServers}, quick, listen("$OWN:80") + restartServer, restore + restartServer},
	},
	"server": {
		{"is killed", webSites, anywhere, quick, signalNginx + "KILL || true", ""},
		{"is frozen", webSites, anywhere, slow, signalNginx + "STOP || true", signalNginx + "CONT"},
		{"is masked", webSites, anywhere, quick, "systemctl mask --now nginx", "systemctl unmask nginx"},
		{"is not installed", webSites, anywhere, slow, "mv /usr/sbin/nginx /usr/sbin/removed", "mv /usr/sbin/removed /usr/sbin/nginx"},
		{"has no account", webSites, anywhere, slow, "sed -i /^www-data:/d /etc/passwd", restore},
		{"is killed", lvsSites, anyServer, quick, killServer, restartServer},
		{"is frozen", lvsSites, anyServer, quick, "kill -STOP -$(cat /run/nginx.pid)", restartServer},
	},
	"configuration": {
		{"has a typo", webSites, anywhere, slow, edit("s/listen/lisen/"), restore},
		{"has a typo at a restart", webSites, anywhere, quick, edit("s/listen/lisen/") + restart, restore},
		{"names a missing root", webSites, anywhere, slow, edit("s,/srv/pages,/srv/none,") + restart, restore + restart},
		{"answers 503", webSites, either, slow, edit("s/listen 80;/& return 503;/") + restart, restore + restart},
		{"answers 503", lvsSites, anyServer, quick, edit("s/listen 80;/& return 503;/") + restartServer, restore + restartServer},
		{"of IPVS is cleared", lvsSites, anywhere, quick, "ipvsadm --clear", ""},
		{"lacks the virtual IP", lvsSites, []victims{bothServers}, quick,
			"ip address del " + address + "/32 dev lo", "ip address add " + address + "/32 dev lo"},
	},
	"mount": {
		{"of the pages is missing", webSites, anywhere, slow, "umount -l /srv/pages", "mountpoint /srv/pages || mount --bind /var/pages /srv/pages"},
		{"of the pages hangs", webSites, anywhere, slow, hang, "kill $(cat /run/hung.pid) && umount -cl /srv/pages"},
		{"hides the configuration", webSites, anywhere, slow, "mount -t tmpfs empty /etc/nginx", "umount -l /etc/nginx"},
		{"of the logs is read-only", webSites, anywhere, slow, "mount --bind -o ro /var/log/nginx /var/log/nginx", "umount -l /var/log/nginx"},
		{"of the data is read-only", dataSites, []victims{active}, monitored, "mount -o remount,ro /srv/systole/web", ""},
	},
	"disk": {
		{"of /run is full", allSites, anywhere, quick, fill("/run"), "rm /run/filler"},
		{"of /var is full", allSites, anywhere, monitored, fill("/var"), "rm /var/filler"},
		{"of the data is full", dataSites, []victims{active}, monitored, fill("/srv/uploads"), "rm /srv/uploads/filler"},
		{"of the data is missing", dataSites, []victims{standby}, slow, "rm /dev/loop[0-9]*", "grep mknod /etc/rc.local | sh"},
	},
	"certificate": {
		{"has expired", webSites, anywhere, slow, certificate("expired") + restart, restore + restart},
		{"is not yet valid", webSites, anywhere, slow, certificate("future") + restart, restore + restart},
		{"is missing", webSites, anywhere, slow, "rm /etc/ssl/site/cert.pem", restore},
		{"has an empty key", webSites, anywhere, slow, ": >/etc/ssl/site/key.pem", restore},
	},
}
