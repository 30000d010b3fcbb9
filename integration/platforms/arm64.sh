#!/bin/busybox sh
# The first process of an arm64 machine. A cluster of one node runs a virtual IP, repairs it, and survives the death of its daemon.
/bin/busybox --install -s /bin
export PATH=/bin
. /checks.sh
. /modules.sh
trap '[ $? = 0 ] || cat /systoled.log; poweroff -f' EXIT
set -ex
[ "$(uname -m)" = aarch64 ]
mkdir -p /run /tmp /var/lib /etc/systole
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t tmpfs run /run
mount -t tmpfs state /var/lib
hostname a
ip link add type veth
for link in lo veth0 veth1; do ip link set $link up; done
ip address add 10.77.0.11/24 dev veth0
has_address() { ip address show veth0 | grep -q 10.77.0.100; }

echo 'detect-within = 10s' >/etc/systole/systole.conf
crm cluster init --bind 10.77.0.11
systoled >/systoled.log 2>&1 &
eventually 'crm_attribute --query --name dc-version'
crm configure property stonith-enabled=false
crm -w configure primitive vip ocf:systole:IPaddr2 params ip=10.77.0.100 op monitor interval=2s
has_address
ok 'an arm64 node runs a virtual IP'

ip address del 10.77.0.100/24 dev veth0
eventually has_address
ok 'it puts a deleted address back'

kill -KILL $!
wait $! || true
systoled >>/systoled.log 2>&1 &
eventually 'crm_attribute --query --name dc-version'
eventually has_address
crm -w resource stop vip
fails has_address
ok 'after a crash, the next daemon has the configuration and stops the address'
ok 'all checks on arm64'
