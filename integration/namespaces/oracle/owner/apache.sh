# apache.sh has the owner's work with Apache, mod_php and MariaDB, from their manuals.
SERVER=apache2 SHOP=/srv/site/www SETTINGS=/etc/apache2/apache2.conf

install_server() {
	a2enmod -q ssl
	cat >/etc/apache2/sites-enabled/000-shop.conf <<-END
		<VirtualHost *:80>
			ServerName shop.example.org
			ServerAlias shop.example.net
			Redirect permanent / https://shop.example.org/
		</VirtualHost>
		<VirtualHost *:443>
			ServerName shop.example.org
			DocumentRoot $SHOP
			SSLEngine on
			SSLCertificateFile /etc/letsencrypt/live/shop/fullchain.pem
			SSLCertificateKeyFile /etc/letsencrypt/live/shop/privkey.pem
			<Directory $SHOP>
				Require all granted
				FallbackResource /index.php
			</Directory>
		</VirtualHost>
	END
	printf '[mysqld]\ndatadir = /srv/site/mysql\ninnodb_log_file_size = 32M\n' >/etc/mysql/mariadb.conf.d/90-shop.cnf
	install_database
	install -d -o mysql /run/mysqld # these machines do not run systemd-tmpfiles
	systemctl enable --quiet --now mariadb
}

install_database() {
	install -d -m 700 -o mysql -g mysql /srv/site/mysql
	mariadb-install-db "$@" --user=mysql --auth-root-authentication-method=socket --skip-test-db
}

create_tables() {
	mariadb -e "CREATE DATABASE shop; CREATE TABLE shop.orders (name TEXT) ENGINE=InnoDB;
		CREATE USER shop@localhost IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop@localhost"
}

test_settings() { apache2ctl -t; }

# write_site NAME adds a virtual host without TLS beside the shop's.
write_site() {
	[ "$1" != shop ] || return 0
	content="DocumentRoot $SHOP"
	[ "$1" != forgotten ] || content='Redirect 500 /'
	cat >"/etc/apache2/sites-enabled/www-$1.conf" <<-END
		<VirtualHost *:80>
			ServerName $1.example.org
			ServerAlias $1.example.net
			$content
		</VirtualHost>
	END
}

# set_rules NAME DIRECTIVE [CONDITION] replaces the site's rules.
set_rules() {
	printf '<If "%%{HTTP_HOST} =~ /^%s[.]/ %s">\n%s\n</If>\n' "$1" "$3" "$2" >"/etc/apache2/conf-enabled/rules-$1.conf"
	reload
}

add_site() { write_site "$1"; reload; }
retire_site() { rm "/etc/apache2/sites-enabled/www-$1.conf"; reload; }
close_site() { set_rules "$1" "Require ip $OFFICE"; }
begin_maintenance() { set_rules "$1" 'Redirect 503 /' "&& ! -R '$OFFICE'"; }
limit_rate() { :; } # Apache has no such limit, so the rush reaches the application
reopen_site() { set_rules "$1" ''; }

schedule_backups() {
	mkdir -p /var/backups/site
	cat >/usr/local/sbin/backup <<-'END'
		cd /var/backups/site
		mariadb-dump --single-transaction --databases shop >/var/tmp/shop.sql
		tar -czf "site-$(date -u +%Y%m%d).tar.gz" -C /srv/site www -C /var/tmp shop.sql
		ls site-*.tar.gz | head -n -7 | xargs rm -f
	END
	echo '30 3 * * * root sh -e /usr/local/sbin/backup' >/etc/cron.d/backup
	sh -e /usr/local/sbin/backup
}

back_up() {
	mariadb-dump --single-transaction --databases shop >/root/shop.sql
	tar -czf /root/shop.tar.gz -C /srv/site www
}

restore() {
	systemctl stop apache2
	tar -xzf /root/shop.tar.gz -C /srv/site
	mariadb </root/shop.sql
	systemctl start apache2
}

delete_and_restore() {
	back_up
	rm -r "$SHOP/lib"
	mariadb -e 'DELETE FROM shop.orders'
	restore
}
