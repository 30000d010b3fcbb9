# DISKS: prints the watchdog that sbd will use, or nothing if sbd already watches the disks, which are sorted and separated by ";".
refuse() {
	echo "$1" >&2
	exit 1
}
[ -x /usr/sbin/sbd ] || refuse "sbd is not installed; install the package sbd there"
[ -d /run/systemd/system ] || refuse "sbd needs systemd; choose another kind of fencing"
if [ -e /run/systole-sbd/running ]; then
	. /run/systole-sbd/running
	[ "$SBD_DEVICE" = "$1" ] || refuse "sbd already watches $SBD_DEVICE; to change the disks, delete fence-sbd and reboot each node first"
	exit
fi
for file in /etc/sysconfig/sbd /etc/default/sbd; do
	[ ! -e $file ] || . $file
done
device=${SBD_WATCHDOG_DEV:-/dev/watchdog}
case $device in
/dev/watchdog | /dev/watchdog0) set -- /dev/watchdog /dev/watchdog0 ;;
/dev/watchdog*) set -- "$device" "$device" ;;
*) refuse "SBD_WATCHDOG_DEV=$device is not a watchdog; correct it in /etc/default/sbd" ;;
esac
holder=$(find /proc/[0-9]*/fd -lname "$1" -o -lname "$2" 2>/dev/null | head -n 1)
[ -z "$holder" ] ||
	refuse "sbd needs $device, which $(cat "${holder%/fd/*}/comm") holds; release it (watchdog in systole.conf, or systemd's RuntimeWatchdogSec)"
echo "$device"
