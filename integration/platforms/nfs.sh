#!/bin/busybox sh
# The first process of a machine with Debian 13's kernel. A client keeps a file open and locked while the cluster changes the exports.
/bin/busybox --install -s /bin
export PATH=/bin:/usr/bin:/usr/sbin
. /checks.sh
. /modules.sh
trap '[ $? = 0 ] || { tail -n 30 /systoled.log; dmesg | tail; }; poweroff -nf' EXIT
set -ex
mkdir -p /run /tmp /var/lib/nfs /etc/systole /srv /mnt
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t tmpfs data /srv
mkdir /srv/share /srv/archive
printf 'root:x:0:0::/:\nnobody:x:65534:65534::/:\n' >/etc/passwd
printf 'root:x:0:\nnogroup:x:65534:\n' >/etc/group
printf '[Mapping]\nNobody-Group = nogroup\n' >/etc/idmapd.conf
echo '127.0.0.1 localhost a' >/etc/hosts
touch /etc/exports
hostname a
ip link add type veth
for link in lo veth0 veth1; do ip link set $link up; done
ip address add 10.77.0.11/24 dev veth0

echo 'detect-within = 10s' >/etc/systole/systole.conf
crm cluster init --bind 10.77.0.11
systoled >/systoled.log 2>&1 &
eventually "crm configure property stonith-enabled=false accept-unfenced-data=$(date +%F)"
crm -w configure <<END
op_defaults timeout=120s
primitive server ocf:systole:nfsserver params nfsv4_gracetime=0
primitive share ocf:systole:exportfs params directory=/srv/share fsid=0 clientspec=127.0.0.0/8 options=rw,no_root_squash
primitive archive ocf:systole:exportfs params directory=/srv/archive fsid=2 clientspec=127.0.0.1
group files server share archive
commit
END
mount -t nfs4 -o vers=4.2,addr=127.0.0.1,clientaddr=127.0.0.1,sync 127.0.0.1:/ /mnt
exec 7>>/mnt/journal
flock 7
keeps_lock() {
	echo "$1" >&7
	grep "$1" /srv/share/journal
	grep 'type: lock' /proc/fs/nfsd/clients/*/states
}
keeps_lock start
cat /proc/fs/nfsd/clients/*/info
ok "on Linux $(uname -r), a client holds a lock"

crm -w resource stop archive
keeps_lock archive
ok 'it keeps the lock when another export of the file system stops'

crm -w resource param share set clientspec 127.0.0.1
fails grep 127.0.0.0/8 /var/lib/nfs/etab
keeps_lock clients
ok 'it keeps the lock when its own export restarts with other clients'
ok 'all checks of NFS'
