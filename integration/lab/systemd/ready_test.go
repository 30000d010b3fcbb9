package systemd

import (
	"testing"
	"time"

	"systole/integration/lab/drive"
)

const (
	// ownApplication has a package, a script, a setting on the shared disk, and a unit that only groups it.
	ownApplication = `groupadd -g 961 shop; useradd -r -u 960 app
mkdir -p /opt/app /srv/app /srv/pages /etc/app.d /var/log/app /root/app/DEBIAN /root/app/etc /root/app/lib/systemd/system
cp /bin/sleep /opt/app/server; echo 'exec /opt/app/server 9999' >/opt/app/run.sh
echo PASSWORD=new >/etc/default/app; printf 'pages = /srv/pages\nlog = /var/log/app\n' >/etc/app.conf
cd /root/app; echo 1 >etc/app.rules; echo /etc/app.rules >DEBIAN/conffiles
cat >lib/systemd/system/app@.service <<END
[Unit]
Requires=cache.service
PartOf=app.service
AssertPathExists=/etc/app.d/%i
[Service]
User=app
EnvironmentFile=/etc/default/app
EnvironmentFile=/etc/app.d/%i
WorkingDirectory=/srv/app
ExecStart=/bin/sh /opt/app/run.sh --config=/etc/app.conf /etc/app.d/%i
END
printf '[Service]\nExecStart=/bin/sleep 9999\n' >lib/systemd/system/cache.service
printf '[Unit]\nWants=cache.service\n[Service]\nType=oneshot\nExecStart=/bin/true\nRemainAfterExit=on\n' >lib/systemd/system/caches.service
for v in 2 1; do printf "Package: app\nVersion: $v.0\nArchitecture: all\nMaintainer: m\nDescription: d\n" >DEBIAN/control; dpkg -b . /root/app$v.deb; done
dpkg -i /root/app1.deb; systemctl daemon-reload; echo A=1 >/disk/main; chgrp shop /disk/main`
	ownResources = `crm -w configure <<END
property accept-unfenced-data=$(date +%F)
primitive data ocf:systole:Filesystem params device=/disk directory=/etc/app.d fstype=none options=bind ` + timeouts + `
primitive app systemd:app@main ` + timeouts + `
group own data app
location own-home own 1000: a
commit
END`
	secureSite = `mkdir -p /etc/shop /var/log/shop; cd /etc/shop; openssl ecparam -name prime256v1 -genkey -out key; openssl req -new -key key -subj /CN=shop.example -out request
openssl x509 -req -in request -key key -days 90 -out cert; openssl x509 -req -in request -key key -days 0 -out expired
echo 'server { listen 443 ssl; ssl_certificate /etc/shop/cert; ssl_certificate_key /etc/shop/key;
	access_log /var/log/shop/access; return 200 old; }' >/etc/nginx/conf.d/shop.conf
systemctl reload nginx`
	closePort = `nft "add table inet f; add chain inet f i { type filter hook input priority 0; }; add rule inet f i iifname != lo tcp dport 443 drop"`
)

// readyPair returns a pair with the template vip, whose address is on a.
func readyPair(t *testing.T) (d drive.Driver, a, b driven) {
	s := newSite(t, "a", "b")
	s.shareDisk(t)
	s.followReadme(t, "")
	d, a, b = drive.Driver{T: t, Judge: s.judge, Timeout: waitTimeout}, driven{s.machines[0], t}, driven{s.machines[1], t}
	d.Run(a, "crm -w configure location home vip 1000: a")
	return d, a, b
}

// edited is a change of a file.
func edited(path, says string) drive.Decay {
	return drive.Decay{Spoil: "cp -p " + path + " /root/good; echo >>" + path, Repair: "cp -p /root/good " + path, Says: says}
}

// TestStandbyOfOwnApplication takes from the standby what a unit, its package and its processes name.
func TestStandbyOfOwnApplication(t *testing.T) {
	d, a, b := readyPair(t)
	d.Run(a, ownApplication)
	d.Run(b, ownApplication)
	d.Run(a, ownResources)
	d.Ready(a)
	d.Spoil(a, b,
		drive.Moved("/opt/app/run.sh", "there is no /opt/app/run.sh"),
		drive.Moved("/opt/app/server", "there is no /opt/app/server"),
		drive.Moved("/srv/app", "there is no /srv/app"),
		drive.Moved("/srv/pages", "there is no /srv/pages"),
		edited("/etc/default/app", "/etc/default/app (contents differ"),
		edited("/etc/app.conf", "/etc/app.conf (contents differ"),
		edited("/etc/app.rules", "/etc/app.rules (contents differ"),
		edited("/opt/app/server", "/opt/app/server is not the same program"),
		drive.Decay{Spoil: "userdel app", Repair: "useradd -r -u 960 app", Says: "the user app does not exist"},
		drive.Decay{Spoil: "groupmod -g 962 shop", Repair: "groupmod -g 961 shop", Says: "the group shop has GID 962"},
		drive.Decay{Spoil: "systemctl mask --now cache", Repair: "systemctl unmask cache", Says: "requires cache.service, which is masked"},
		drive.Decay{Spoil: "mount -t tmpfs -o size=4k full /var/log/app; echo >/var/log/app/log", Repair: "umount /var/log/app", Says: "/var/log/app is full"},
		drive.Decay{Spoil: "systemctl disable systoled", Repair: "systemctl enable systoled", Says: "b would not rejoin"},
	)

	d.Run(b, "dpkg -i /root/app2.deb; echo 2 >/etc/app.rules")
	d.Refused(a, "crm health --check", "b has app 2.0, but a has 1.0", "Finish the upgrade before you copy")
	d.Refused(b, "crm cluster copy --yes", "finish the upgrade first")
	d.Run(a, "dpkg -i /root/app2.deb")
	d.Run(b, "crm cluster copy --yes | grep 'app uses the old files on a until it is restarted'")
	d.Ready(a)

	d.Run(a, "crm -w configure primitive caches systemd:caches >/root/said 2>&1; grep 'use systemd:cache instead' /root/said; grep 'will not notice' /root/said")
	d.Refused(a, "crm health --check", "would not notice a failure of caches", "Use systemd:cache instead")
}

// TestAskedAsAClient breaks what only a client sees, and copies files to a running server.
func TestAskedAsAClient(t *testing.T) {
	d, a, b := readyPair(t)
	d.Run(a, secureSite)
	d.Refused(a, "crm cluster copy --yes", "the copy was undone", "/var/log/shop/access")
	d.Run(b, "nginx -t; test ! -e /etc/shop/key; mkdir /var/log/shop")
	d.Run(a, "crm cluster copy --yes /etc/nginx /etc/shop | grep 'Reloaded service on b'")
	d.Until(b, "curl -sk https://localhost | grep old")
	d.Run(a, `cp /etc/nginx/nginx.conf /etc/nginx/nginx.conf.orig; echo '# a' >/etc/nginx/conf.d/local.conf
crm -w resource meta service set same-files 'except /etc/nginx/conf.d/local.conf'`)
	d.Until(a, "crm health --check | grep 'standby checks alone'")

	const edit, route = "sleep 1; sed -i s/old/new/ /etc/nginx/conf.d/shop.conf", "ip route replace default via 10.77.0.1"
	d.Run(a, route+"; "+edit+"; systemctl reload nginx")
	d.Run(b, route)
	d.Spoil(a, b,
		drive.Decay{Spoil: edit, Repair: "systemctl reload nginx", Says: "has not read its changed configuration"},
		drive.Decay{Spoil: "cp /etc/shop/expired /etc/shop/cert", Repair: "crm cluster copy --yes --from a --to b /etc/shop", Says: "/etc/shop/cert (contents differ"},
		drive.Decay{Spoil: "ip route delete default", Repair: route, Says: "no default route"},
		drive.Moved("/var/www/html", "there is no /var/www/html"),
	)

	d.Run(b, closePort+"; chmod 0 /var/www/html/index.html") // through its link, so the document roots stay equal
	d.Refused(a, "crm health --check", "the firewall on b closes port 443", "port 80 on b fails at http://10.77.0.10/: HTTP status 403")
	d.Run(a, "crm -w resource move vip b --force")
	d.Must(a.Await(t.Context(), "sleep 2; crm health | grep 'does not answer clients'", 55*time.Second)) // sooner than a routine check could
	d.Refused(a, "crm health --check", "CRITICAL: vip does not answer clients on b", "HTTP status 403")
	d.Run(a, "crm resource locate vip | grep 'on: b'; crm -w resource clear vip")
	d.Until(a, "crm resource locate vip | grep 'on: a' && crm health --check | grep 'after a failover to b'")
	d.Refused(a, "crm cluster drill --yes", "not served by vip on b", "HTTP status 403")
	d.AtHome(a, vip)
	d.Run(b, "chmod 644 /var/www/html/index.html")
	d.Until(a, "! crm health --check | grep 'HTTP status 403.*firewall'")
	d.Refused(a, "crm cluster drill --yes", "not served by vip on b", "port 443 on b does not answer a")
	d.AtHome(a, vip)
	d.Run(b, "nft delete table inet f")
	d.Run(a, "crm cluster drill --yes | tee /dev/stderr | grep -c 'a reaches 10.77.0.10 port 80, port 443'")
	d.Until(a, "crm health --check | grep 'and on the drill of'")
}
