package systemd

// This file has the services of TestOffice, as their owners have set them up.

// officeService is one of them. In write and read, $AT is the server's address, and $N the number of a record.
type officeService struct {
	name, address string
	// answers have the directories that the owner thinks of.
	answers string
	// setUp runs on a, and forgotten is what the plan must then name.
	setUp, forgotten string
	write, read      string
}

const officeAccounts = `useradd -m -u 1000 -G sudo -s /bin/bash admin
	useradd -m -u 1001 clerk; echo clerk:secret | chpasswd`

var officeServices = []officeService{{
	name: "mail", address: "10.77.0.21",
	answers: "units=postfix,dovecot dirs=/var/spool/postfix,/var/mail,/etc/postfix,/etc/dovecot",
	setUp: `echo 'disable_plaintext_auth = no' >/etc/dovecot/local.conf
		postconf mydestination=example.test myhostname=mail.example.test smtpd_peername_lookup=no
		systemctl restart postfix dovecot
		curl -sS -u clerk:secret imap://127.0.0.1 -X 'CREATE Sent'`,
	forgotten: "/home/clerk/mail",
	write: `printf "Subject: record$N\r\n\r\ntext\r\n" >/run/message
		curl -sS smtp://$AT --mail-from admin@example.test --mail-rcpt clerk@example.test -T /run/message
		curl -sS -u clerk:secret imap://$AT/Sent -T /run/message`,
	read: `for box in INBOX Sent; do curl -sS -u clerk:secret "imap://$AT/$box?SUBJECT%20record$N" | grep 'SEARCH [0-9]'; done`,
}, {
	name: "dns", address: "10.77.0.22",
	answers: "units=named dirs=/etc/bind",
	setUp: `echo 'options { directory "/var/cache/bind"; recursion no; dnssec-validation no; };' >/etc/bind/named.conf.options
		echo 'zone "example.test" { type primary; file "/var/lib/bind/example"; allow-update { any; }; };' >/etc/bind/named.conf.local
		printf '@ 60 SOA ns admin 1 60 60 600 60\n@ 60 NS ns\nns 60 A 10.77.0.22\n' >/var/lib/bind/example
		systemctl restart named`,
	forgotten: "/var/lib/bind",
	write:     `printf "server $AT\nzone example.test\nadd r$N.example.test 60 TXT kept\nsend\n" | nsupdate`,
	read:      `dig +short @$AT r$N.example.test TXT | grep kept`,
}, {
	name: "queue", address: "10.77.0.23",
	answers:   "units=rabbitmq-server dirs=/var/lib/rabbitmq,/etc/rabbitmq",
	setUp:     `systemctl start rabbitmq-server; rabbitmqctl add_user app secret; rabbitmqctl set_permissions app '.*' '.*' '.*'`,
	forgotten: "mnesia/rabbit@a",
	write: `amqp-declare-queue -u amqp://app:secret@$AT -d -q q$N
		amqp-publish -u amqp://app:secret@$AT -p -r q$N -b kept`,
	read: `amqp-get -u amqp://app:secret@$AT -q q$N | grep kept`,
}, {
	name: "dhcp", address: "10.77.0.24",
	answers: "units=isc-dhcp-server dirs=/var/lib/dhcp,/etc/dhcp",
	setUp: `echo INTERFACESv4=eth0 >/etc/default/isc-dhcp-server
		echo 'ping-check off; subnet 10.77.0.0 netmask 255.255.255.0 { range 10.77.0.200 10.77.0.220; }' >/etc/dhcp/dhcpd.conf
		systemctl restart isc-dhcp-server`,
	write: `udhcpc -fnq -i eth0 -s /bin/true -x 0x3d:000$N -r 10.77.0.21$N 2>&1 | grep "lease of 10.77.0.21$N"`,
	read:  `udhcpc -fnq -i eth0 -s /bin/true -x 0x3d:000$N 2>&1 | grep "lease of 10.77.0.21$N"`,
}, {
	name: "shop", address: "10.77.0.25",
	answers: "units=postgresql,php8.2-fpm,nginx dirs=/var/lib/postgresql,/etc/postgresql,/var/www/html",
	setUp: `echo 'server { listen 80; root /var/www/html;
			location ~ php$ { include fastcgi.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; } }' >/etc/nginx/sites-available/default
		echo '<?php session_start(); pg_connect("dbname=shop"); $n = (int) $_GET["n"];
			if ($_POST) { $_SESSION["r$n"] = "kept"; pg_query("insert into orders values ($n)"); }
			echo $_SESSION["r$n"], pg_num_rows(pg_query("select distinct n from orders where n = $n"));' >/var/www/html/cart.php
		systemctl restart postgresql php8.2-fpm nginx
		su - postgres -c 'createuser -s www-data; createdb shop; psql shop -c "create table orders (n int)"'`,
	forgotten: "/var/lib/php/sessions",
	write:     `curl -sS -b PHPSESSID=cart -d add=1 "http://$AT/cart.php?n=$N" | grep kept1`,
	read:      `curl -sS -b PHPSESSID=cart "http://$AT/cart.php?n=$N" | grep kept1`,
}}
