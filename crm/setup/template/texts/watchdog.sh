drivers() {
{{script "watchdog-drivers"}}}
mkdir -p /etc/modules-load.d
for driver in $(drivers {{.Watchdog}}); do
	modprobe "$driver"
	grep -qsx "$driver" "/etc/modules-load.d/$driver.conf" || echo "$driver" >>"/etc/modules-load.d/$driver.conf"
done
conf=${SYSTOLE_CONF:-/etc/systole/systole.conf}
touch "$conf"
sed -i '/^[[:space:]]*watchdog[[:space:]]*=/d' "$conf"
printf '\nwatchdog = %s\n' {{.Watchdog}} >>"$conf"
systemctl reload systoled
