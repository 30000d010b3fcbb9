# store.sh has the functions with which an owner installs the store, a server with data, in several forms.
# Release 2 converts the data at its start. Release 1 leaves a mark on its machine if it meets converted data.
# The file /var/fault, which no unit names, says how the store fails on a machine.

# store_code RELEASE
store_code() {
	printf '#!/usr/bin/perl\nmy $release = %s;\n' "$1"
	cat <<'END'
use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
sub mark { open(my $file, ">", shift) or die }
if ($release >= 2) { mark "/var/lib/store/converted"; mark "/var/has-converted" }
elsif (-e "/var/lib/store/converted") { mark "/var/old-release-met-new-data" }
my $fault = `cat /var/fault 2>/dev/null`;
exit 1 if $fault =~ /exits/;
sleep if $fault =~ /no port/;
alarm $1 if $fault =~ /dies after (\d+)/;
my $port = IO::Socket::INET->new(LocalPort => 8080, Listen => 99, ReuseAddr => 1) or die;
sleep if $fault =~ /hangs/;
while (my $client = $port->accept) {
	while (<$client>) { last unless /\S/ }
	print $client "HTTP/1.0 ", $fault =~ /500/ ? "500 Broken" : "200 OK", "\r\n\r\nrelease $release\n";
}
END
}

# store_unit COMMAND leaves an existing unit as it is, as an upgrade does.
store_unit() {
	mkdir -p /var/lib/store
	[ ! -e /etc/systemd/system/store.service ] || return 0
	printf '[Service]\nExecStart=%s\n[Install]\nWantedBy=multi-user.target\n' "$1" >/etc/systemd/system/store.service
	systemctl daemon-reload
}

# Each of the following takes the release.

# as_tarball unpacks a program beside the earlier one, and changes a link. Perl skips what precedes its line with -x.
as_tarball() {
	mkdir -p "/opt/store-$1"
	{ cat /usr/bin/perl; echo; store_code "$1"; echo __END__; } >"/opt/store-$1/server"
	chmod +x "/opt/store-$1/server"
	ln -sfn "store-$1" /opt/store
	store_unit '/opt/store/server -x /opt/store/server'
}

as_script() {
	store_code "$1" | install /dev/stdin /usr/sbin/store
	store_unit /usr/sbin/store
}

# as_module changes only a file whose path neither the unit nor the script has.
as_module() {
	store_code "$1" | install -D -m 644 /dev/stdin /opt/store/lib/Store.pm
	echo 'require($0 =~ s|main.pl|lib/Store.pm|r);' >/opt/store/main.pl
	store_unit '/usr/bin/perl /opt/store/main.pl'
}

# as_wrapped starts the tarball's program from a script that never changes.
as_wrapped() {
	printf '#!/bin/sh\nexec /opt/store/server -x /opt/store/server\n' | install /dev/stdin /usr/sbin/start-store
	store_unit /usr/sbin/start-store
	as_tarball "$1"
}

# as_package also takes a revision, which a security update raises.
as_package() {
	{ store_code "$1"; echo "# revision ${2:-1}"; } | install -D /dev/stdin /root/package/usr/sbin/store
	install_package store "$1.0-${2:-1}"
	store_unit /usr/sbin/store
}

# repackage NAME VERSION PROGRAM installs a package with another build of one of this computer's programs.
repackage() {
	{ cat "$3"; echo "$2"; } | install -D /dev/stdin "/root/package$3"
	install_package "$1" "$2"
}

# install_package NAME VERSION has dpkg install the files in /root/package.
install_package() {
	mkdir -p /root/package/DEBIAN /var/lib/dpkg
	printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: owner\nDescription: server\n' "$1" "$2" >/root/package/DEBIAN/control
	dpkg-deb -Znone --build /root/package /root/package.deb
	dpkg --install /root/package.deb
	rm -r /root/package /root/package.deb
}
