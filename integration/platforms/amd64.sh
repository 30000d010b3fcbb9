#!/bin/bash
# Runs when the machine that the script disk has prepared has booted.
. /checks.sh
denials() { journalctl --output=cat --grep 'apparmor="DENIED"' | sed 's/.*DENIED" //; s/ pid=[0-9]*//' | sort -u; }
evidence() {
	set +e
	journalctl --no-pager --output=cat --unit systoled --lines 40
	tail /b.log /var/log/{mysql,nginx}/error.log
	denials
	! grep -qw keep /proc/cmdline || bash -i <>/dev/ttyS1 >&0 2>&0
}
trap '[ $? = 0 ] || evidence' EXIT
set -ex

journalctl --identifier systemd-modules-load | grep "softdog.*deny-listed"
ls -l "/proc/$(systemctl show --value --property MainPID systoled)/fd" | grep /dev/watchdog
[ ! -e /sys/module/dummy ]
ok 'the daemon has its watchdog although softdog is blacklisted, and has loaded nothing else'

rm /etc/modules-load.d/softdog.conf
modprobe i6300esb
for device in /dev/watchdog /dev/watchdog1; do
	SYSTOLE_CONF=/tmp/unused sh -ec 'systemctl() { :; }; . /watchdog.sh' - $device
done
grep -x softdog /etc/modules-load.d/softdog.conf
grep -x i6300esb /etc/modules-load.d/i6300esb.conf
ok "the template's script lists drivers that were loaded by hand"

# The second node saves a second emulation: it shares this machine's files except /etc, and stays in standby.
ip netns add b
ip link add eth0 up type veth peer eth0 netns b
ip address add 10.77.0.11/24 dev eth0
eventually 'crm cluster token | grep -o "systole1-\S*" >/token'
printf 'cluster-dir = /var/lib/b\ndetect-within = 10s\nrealtime = no\n' >/b.conf
SYSTOLE_CONF=/b.conf ip netns exec b unshare --uts --pid --fork --mount-proc sh -ec '
	echo b >/proc/sys/kernel/hostname # an NFS 4 server tells its clients apart by their names
	mount -t tmpfs run /run
	cp -a /etc /run/etc
	mount --bind /run/etc /etc
	ip link set lo up
	ip link set eth0 up
	ip address add 10.77.0.12/24 dev eth0
	. /checks.sh
	eventually "crm cluster join 10.77.0.11 --node b --bind 10.77.0.12 </token"
	systoled' >/b.log 2>&1 &
systemctl start nfs-server
apparmor_parser --replace /etc/apparmor.d/{mysqld,nginx,php-fpm}
eventually 'crm_mon -1 | grep "Online: . a b"'
crm node standby b
crm configure property ride-out=60s # MySQL's start can hold up the one emulated processor for long

mkdir -p /etc/systole/site
touch /etc/systole/site/my.cnf
/opt/mysql/bin/mysqld --defaults-file=/etc/systole/site/my.cnf --validate-config 2>&1 | grep 'open required defaults file'
ok "without local rules, MySQL may not read the site's settings"

crm template lamp-pair --apply --yes address=10.77.0.100 storage=10.77.0.11:/srv/export web=nginx database=/opt/mysql/bin/mysqld fencing=none
crm configure property maintenance-mode=true # the monitors' requests would leave the emulated processor no time for ours
eventually 'curl --silent --show-error --fail --max-time 120 http://10.77.0.100/ | grep -q "Hello world"'
echo '<?php session_start(); move_uploaded_file($_FILES["file"]["tmp_name"], "../uploads/sent.txt");' >/srv/site/wp-content/plugins/upload.php
curl --silent --fail --form file=@/etc/hosts http://10.77.0.100/wp-content/plugins/upload.php
curl --silent --fail http://10.77.0.100/wp-content/uploads/sent.txt | cmp /etc/hosts
ls /srv/site/sessions/sess_*
for server in mysqld php-fpm nginx; do
	grep '(enforce)' "/proc/$(pgrep --oldest "^$server")/attr/current"
done
ok 'WordPress serves a page and takes an upload, with MySQL, php-fpm and nginx confined'

crm configure property maintenance-mode=false
eventually 'crm template lamp-pair --apply | grep "nothing left to do"' # beside the monitors, its inspection may time out
crm -w resource stop site
fails pgrep '^(mysqld|php-fpm|nginx)'
denials
ok 'a second run adds nothing, and the site stops'
ok 'all checks on amd64'
