# nginx.sh has the owner's work with nginx as a reverse proxy, from nginx's documentation.
SERVER=nginx SHOP=/var/www/shop SETTINGS=/etc/nginx/nginx.conf

install_server() {
	mkdir -p /etc/nginx/sites /etc/nginx/names /etc/nginx/rules
	cat >$SETTINGS <<-'END'
		load_module /usr/lib/nginx/modules/ngx_stream_module.so;
		user www-data;
		pid /run/nginx.pid;
		error_log /var/log/nginx/error.log;
		events {}
		include /etc/nginx/stream.conf;
		http {
			access_log /var/log/nginx/access.log;
			client_max_body_size 64m;
			client_body_timeout 15m;
			limit_req_zone $server_name zone=sites:1m rate=3r/s;
			ssl_certificate /etc/letsencrypt/live/shop/fullchain.pem;
			ssl_certificate_key /etc/letsencrypt/live/shop/privkey.pem;
			proxy_set_header Host $host;
			server { listen 80 default_server; listen 443 ssl default_server; return 404; }
			include /etc/nginx/sites/*;
		}
	END
	echo "stream { server { listen ${BACKEND#*:}; proxy_pass $BACKEND; } }" >/etc/nginx/stream.conf
}

test_settings() { nginx -t; }

# write_site NAME puts the names of every other customer's site into an included file.
write_site() {
	names="server_name $1.example.org $1.example.net;"
	case $1 in *[13579])
		echo "$names" >"/etc/nginx/names/$1"
		names="include /etc/nginx/names/$1;"
		;;
	esac
	: >"/etc/nginx/rules/$1"
	cat >"/etc/nginx/sites/$1" <<-END
		server {
			listen 80;
			listen 443 ssl;
			$names
			include /etc/nginx/rules/$1;
			location / { proxy_pass http://127.0.0.1:$(port_of "$1"); }
		}
	END
}

set_rules() { echo "$2" >"/etc/nginx/rules/$1"; reload; }

add_site() { write_site "$1"; reload; }
retire_site() { rm "/etc/nginx/sites/$1"; reload; }
close_site() { set_rules "$1" "allow $OFFICE; deny all;"; }
begin_maintenance() { set_rules "$1" "add_header Retry-After 3600 always; if (\$remote_addr != $OFFICE) { return 503; }"; }
limit_rate() { set_rules "$1" 'limit_req zone=sites burst=40 nodelay;'; }
reopen_site() { set_rules "$1" ''; }
