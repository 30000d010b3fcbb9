if [ ! -e {{.watchdog}} ]; then
	modprobe softdog
	mkdir -p /etc/modules-load.d
	echo softdog >/etc/modules-load.d/softdog.conf
fi
conf=${SYSTOLE_CONF:-/etc/systole/systole.conf}
touch "$conf"
sed -i '/^[[:space:]]*watchdog[[:space:]]*=/d' "$conf"
printf '\nwatchdog = %s\n' {{.watchdog}} >>"$conf"
systemctl reload systoled
