# haproxy.sh has the owner's work with HAProxy, from its configuration manual.
SERVER=haproxy SHOP=/var/www/shop SETTINGS=/etc/haproxy/haproxy.cfg

install_server() {
	cat >$SETTINGS <<-END
		global
			user haproxy
			maxconn 500
			nbthread 1
		defaults
			mode http
			timeout connect 5s
			timeout client 15m
			timeout server 15m
			retries 0
		listen database
			mode tcp
			bind :${BACKEND#*:}
			server one $BACKEND
		backend unknown
			http-request deny deny_status 404
		backend port9000
			server one 127.0.0.1:9000
		backend port9001
			server one 127.0.0.1:9001
		backend port9002
			server one 127.0.0.1:9002
		frontend web
			bind :80
			bind :443 ssl crt /etc/letsencrypt/live/shop/combined.pem
			stick-table type string size 100 expire 10s store http_req_rate(2s)
			default_backend unknown
			# rules
	END
}

test_settings() { haproxy -c -f $SETTINGS; }

write_site() {
	sed -i "/# rules/i acl $1 hdr(host) -i $1.example.org $1.example.net # site $1" $SETTINGS
	echo "use_backend port$(port_of "$1") if $1 # site $1" >>$SETTINGS
}

# set_rules NAME RULE… replaces the site's rules.
set_rules() {
	site=$1
	shift
	sed -i "/# rule of $site\$/d" $SETTINGS
	for rule; do sed -i "/# rules/a http-request $rule # rule of $site" $SETTINGS; done
	reload
}

add_site() { write_site "$1"; reload; }
retire_site() { sed -i "/# site $1\$/d" $SETTINGS; set_rules "$1"; }
close_site() { set_rules "$1" "deny if $1 !{ src $OFFICE }"; }
begin_maintenance() { set_rules "$1" "return status 503 content-type text/plain string later hdr Retry-After 3600 if $1 !{ src $OFFICE }"; }
limit_rate() { set_rules "$1" "deny deny_status 429 if $1 { sc_http_req_rate(0) gt 20 }" "track-sc0 hdr(host) if $1"; }
reopen_site() { set_rules "$1"; }
