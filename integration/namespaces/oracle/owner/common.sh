# common.sh has the owner's work that is the same with every web server, as it is done on a lone machine.
# The test sets OFFICE and BACKEND. The web server's file sets SERVER, its unit, and SHOP, the application's directory.
export TMPDIR=/tmp # the database server cannot write to /root

install_shop() {
	install -d -o www-data -g www-data "$SHOP" "$SHOP/var" "$SHOP/var/data"
	install -m 644 /root/shop.php "$SHOP/index.php"
	install -o www-data -m 644 /dev/null "$SHOP/var/data/upload"
	echo 'order 0' | install -o www-data -m 644 /dev/stdin "$SHOP/var/data/orders"
	mkdir "$SHOP/lib"
	echo 0 >"$SHOP/lib/release"
}

# install_application NAME PORT makes a unit that runs the shop behind a proxy.
install_application() {
	cat >"/etc/systemd/system/$1.service" <<-END
		[Service]
		User=www-data
		ExecStart=/usr/bin/php -n -q -S 127.0.0.1:$2 $SHOP/index.php
		[Install]
		WantedBy=multi-user.target
	END
}

# port_of SITE prints the port of the site's application. Nothing has listened on that of the forgotten site for years.
port_of() {
	case $1 in
	staging) echo 9001 ;;
	forgotten) echo 9002 ;;
	*) echo 9000 ;;
	esac
}

stop_application() { systemctl disable --quiet --now "$1"; }

reload() { systemctl reload "$SERVER"; }

# copy_certificate NUMBER stores a certificate as certbot does.
copy_certificate() {
	mkdir -p /etc/letsencrypt/live/shop
	cp "/root/certificates/$1/"*.pem /etc/letsencrypt/live/shop
}

renew_certificate() { copy_certificate "$1"; reload; }

# deploy NUMBER unpacks a release of 300 files.
deploy() {
	release=$(mktemp -d)
	mkdir "$release/lib"
	seq 300000 | split --lines 1000 - "$release/lib/part-"
	echo "$1" >"$release/lib/release"
	tar -C "$release" -c lib | tar -C "$SHOP" -x
	rm -r "$release"
}

# upgrade_package does what dpkg and the package's script do.
upgrade_package() {
	cp -p "/usr/sbin/$SERVER" "/usr/sbin/$SERVER.dpkg-new"
	mv "/usr/sbin/$SERVER.dpkg-new" "/usr/sbin/$SERVER"
	systemctl try-restart "$SERVER"
}

# The web server's file sets SETTINGS, its main configuration file. The test before the reload finds the typo.
make_typo() { echo 'lisen 8080;' >>"$SETTINGS"; if test_settings; then return 1; fi; }
correct_typo() { sed -i /^lisen/d "$SETTINGS"; test_settings; reload; }

# add_account NAME UID makes a customer's account that is confined to SFTP, as in sshd_config(5). Its password is its name.
add_account() {
	groupadd --force --gid 1999 sftponly
	groupadd --force --gid "$2" "$1"
	id "$1" || useradd --uid "$2" --gid "$1" --groups sftponly --no-create-home --home-dir "/var/www/$1" \
		--shell /usr/sbin/nologin --password "$(openssl passwd -6 "$1")" "$1"
	[ ! -d "$SHOP" ] || install -d -o "$1" -g "$1" "/var/www/$1/files"
}

retire_account() {
	rm -rf "/var/spool/cron/crontabs/$1" "/var/www/$1"
	! id "$1" || userdel "$1"
}

# report NAME prints the command of a job that logs the newest order that it sees.
report() { echo "{ tail -n 1 $SHOP/var/data/orders || echo no data; } 2>/dev/null >>/var/log/jobs/$1"; }

edit_crontab() { echo "30 3 * * * $(report "$1")" | crontab -u "$1" -; }

# edit_root_crontab mixes a job that uses the shop with one of the machine.
edit_root_crontab() { printf '%s\n' 'SHELL=/bin/bash' "30 3 * * * $(report root)" '30 3 * * * touch /run/chore' | crontab -; }

add_cron_job() { echo "30 3 * * * www-data $(report "report-$1")" >"/etc/cron.d/report-$1"; }

# add_rsync_job and add_tar_timer are two usual backups: a mirror, and an archive for each of the last seven days.
add_rsync_job() { echo '30 3 * * * root rsync -a --delete /var/www/ /var/backups/mirror/' >/etc/cron.d/backup; }

add_tar_timer() {
	cat >/usr/local/sbin/backup <<-'END'
		cd /var/backups
		tar -czf "www-$(date -u +%Y%m%d).tar.gz" -C /var www
		ls www-*.tar.gz | head -n -7 | xargs rm -f
	END
	printf '[Service]\nType=oneshot\nExecStart=/bin/sh -e /usr/local/sbin/backup\n' >/etc/systemd/system/backup.service
	printf '[Timer]\nOnCalendar=03:30\n[Install]\nWantedBy=timers.target\n' >/etc/systemd/system/backup.timer
	systemctl daemon-reload
	enable_timer backup.timer
}

enable_timer() { systemctl enable --quiet --now "$1"; }
