# lamp-pair.sh replaces the work that docs/website.md does in another way.
#
# This computer's kernel may lack DRBD, so --apply cannot be used. The machines get the files and the configuration that
# the template writes, without the mirror's resources, and /dev/drbd0 is a disk that both see.

# prepare_machine DISK does what the template's plan does on each machine.
prepare_machine() {
	values="address=$ADDRESS nodes=a,b interface=eth0 storage=/dev/sdb mirror=10.77.0.11,10.77.0.12 tiebreaker=none
		web=apache app=own host=shop.example.org aliases=shop.example.net"
	# The template must not find the daemon, or it would look for DRBD.
	unshare --mount sh -ec 'mount -t tmpfs empty /run; crm template lamp-pair --output /root/template/ "$@"' - $values
	cp -r /root/template/files/etc /
	mkdir -p /etc/systole/templates/rendered /srv/site /var/www/systole-acme
	printf '%s\n' $values edition=3 >/etc/systole/templates/lamp-pair
	record_files >/etc/systole/templates/rendered/lamp-pair
	echo "cp -a $1 /dev/drbd0" | tee -a /etc/rc.local | sh -e
	a2enmod -q rewrite headers expires
	systemctl enable --quiet --now /etc/systemd/system/systole-site-*.timer
}

# record_files prints the record by which crm tells the template's text from the owner's edits.
record_files() {
	php -r 'foreach (array_slice($argv, 1) as $path) $files[] = ["path" => $path, "text" => file_get_contents($path)];
		echo json_encode(["answers" => file_get_contents("/etc/systole/templates/lamp-pair"), "files" => $files]);' \
		$(find /root/template/files -type f -printf '/%P\n')
}

# create_site does what the plan does on the machine that creates the data, and starts the site.
create_site() {
	mkfs.ext4 -q -E nodiscard,lazy_itable_init=0 /dev/drbd0
	mount /dev/drbd0 /srv/site
	install -d -m 700 -o www-data -g www-data /srv/site/sessions /srv/site/opcache
	install -D -m 644 /dev/null /srv/site/mysql/systole-tls.cnf
	install_database --defaults-file=/etc/systole/site/my.cnf
	install_shop
	umount /srv/site
	sed -z 's/\\\n//g' /root/template/site.crm | grep -v -w -e '^primitive disk' -e disks >/root/site.crm
	crm -w -f /root/site.crm
}

reload() { crm resource reload web; }

renew_certificate() {
	crm site https --certificate "/root/certificates/$1/fullchain.pem" --key "/root/certificates/$1/privkey.pem"
}

add_cron_job() {
	echo "30 3 * * * www-data if pgrep -x 'mariadbd|mysqld' >/dev/null; then $(report "report-$1"); fi" >"/etc/cron.d/report-$1"
}

schedule_backups() { crm site schedule /var/backups/site; }
back_up() { rm -f /root/shop.tar.gz; crm site backup /root/shop.tar.gz; }
restore() { crm site restore --yes --all /root/shop.tar.gz; }
