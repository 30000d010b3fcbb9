# shop.sh, on a running machine, adds a PHP application that nginx serves by name, beside its default site.
cp /etc/ssl/site/cert.pem /etc/ssl/site/default.pem
sed -i s/cert.pem/default.pem/ /etc/nginx/nginx.conf
cat >/etc/nginx/shop.site <<'END'
server {
	listen 80;
	listen 443 ssl;
	server_name shop.example.org;
	ssl_certificate /etc/ssl/site/cert.pem;
	ssl_certificate_key /etc/ssl/site/key.pem;
	root /srv/pages;
	location / {
		fastcgi_pass unix:/run/app.sock;
		fastcgi_param SCRIPT_FILENAME $document_root/shop.php;
		fastcgi_param REQUEST_METHOD $request_method;
	}
}
END
echo '<?php echo "shop";' | tee /root/shop.php >/srv/pages/shop.php
cat >/etc/app.conf <<END
error_log = /var/log/app.log
[shop]
user = www-data
listen = /run/app.sock
listen.owner = www-data
pm = static
pm.max_children = 2
php_flag[display_errors] = off
END
printf '[Service]\nExecStart=%s -n -F -y /etc/app.conf\n[Install]\nWantedBy=multi-user.target\n' /usr/sbin/php-fpm?.? >/etc/systemd/system/app.service
systemctl enable --now app
