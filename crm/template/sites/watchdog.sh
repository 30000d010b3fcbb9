# The driver may have been loaded by hand. If it is listed for the boot, systoled loads it even where it is blacklisted.
device=$(basename "$(readlink -m {{.watchdog}})")
[ "$device" != watchdog ] || device=watchdog0
if [ ! -e {{.watchdog}} ] || grep -qsx 'Software Watchdog' "/sys/class/watchdog/$device/identity"; then
	modprobe softdog
	driver=softdog
else
	driver=$(basename "$(readlink "/sys/class/watchdog/$device/device/driver/module")")
fi
if [ -n "$driver" ]; then
	mkdir -p /etc/modules-load.d
	grep -qsx "$driver" "/etc/modules-load.d/$driver.conf" || echo "$driver" >>"/etc/modules-load.d/$driver.conf"
fi
conf=${SYSTOLE_CONF:-/etc/systole/systole.conf}
touch "$conf"
sed -i '/^[[:space:]]*watchdog[[:space:]]*=/d' "$conf"
printf '\nwatchdog = %s\n' {{.watchdog}} >>"$conf"
systemctl reload systoled
