# install.sh ROOT USR DETECT makes the disk of a small machine: this computer's /usr with USR on top, and little else.
# The machine has nginx, whose pages are on a file system that each machine mounts for itself.
unit=$PWD/../../../conf/systemd/systoled.service
mkdir -p "$1" "$1.upper" "$1.work"; cd "$1"
mkdir -p usr var root srv/{pages,uploads} etc/{nginx,default,init.d,systole,logrotate.d,ssl/site,systemd/system/multi-user.target.wants}
mount -t overlay usr -o "lowerdir=$2:/usr,upperdir=$1.upper,workdir=$1.work" usr
mount -t tmpfs -o size=128M,mode=755 var var
mkdir -p var/{pages,log/nginx,lib/nginx}
ln -s usr/{bin,sbin,lib,lib64} .; ln -s /run var/run
cp -a /etc/{passwd,group,os-release,ld.so.cache,protocols,services,alternatives,ufw} etc
cp /etc/default/ufw etc/default; cp "$unit" etc/systemd/system
# logrotate signals nginx through its init script, unless a policy forbids that.
cp /etc/logrotate.d/nginx etc/logrotate.d; cp /etc/init.d/nginx etc/init.d; rm -f usr/sbin/policy-rc.d
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
printf 'detect-within = %s\nrealtime = no\n' "$3" >etc/systole/systole.conf

# Only the journal and D-Bus start by themselves.
rm -rf usr/lib/systemd/system-generators
find usr/lib/systemd/system/{sysinit,sockets,timers,multi-user}.target.wants -type l ! -name '*journald*' ! -name 'dbus*' -delete
printf '[Unit]\nBefore=systoled.service\n[Service]\nType=oneshot\nExecStart=/bin/sh -e /etc/rc.local\n' >etc/systemd/system/local.service
ln -s ../local.service etc/systemd/system/multi-user.target.wants
cat >etc/rc.local <<END
mount -o remount,size=32M /run
mount --bind /var/pages /srv/pages
ip route replace default via 10.77.0.1
END

echo hello >var/pages/index.html
chown www-data srv/uploads
cat >etc/nginx/nginx.conf <<END
user www-data;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log;
events {}
http {
	access_log /var/log/nginx/access.log;
	server {
		listen 80;
		listen 443 ssl;
		ssl_certificate /etc/ssl/site/cert.pem;
		ssl_certificate_key /etc/ssl/site/key.pem;
		root /srv/pages;
		location /up/ { alias /srv/uploads/; client_body_temp_path /srv/uploads/tmp; dav_methods PUT; }
	}
	include /etc/nginx/*.site;
}
END
