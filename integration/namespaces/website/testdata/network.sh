# The steps of TestNetwork, for the active machine. The network has a site in a subdirectory, and one in a subdomain.
main=blog.example.org
sites="$main $main/two three.$main"
unit=/etc/systemd/system/systole-site-cron.service
timer=$(sed -n 's/^ExecStart=//p' $unit)
docroot=$(dirname "${timer##* }")
content=/srv/site/wp-content
[ ! -d /srv/site/www ] || content=$docroot/wp-content

as_php() { setpriv --reuid=www-data --regid=www-data --clear-groups env $(sed -n 's/^Environment=//p' $unit) "$@"; }
wp() { as_php php -d sendmail_path=/bin/true -r "require '$docroot/wp-load.php'; $1"; }

# answers URL PATTERN compares the status, the content type and the redirect.
answers() {
	got=$(curl -sk --connect-to ::127.0.0.1: -o /dev/null -w '%{http_code} %{content_type} %{redirect_url}' "$1")
	case $got in $2) ;; *) echo "$1: got $got, want $2"; exit 1 ;; esac
}

make_network() {
	echo "<?php define('WP_HTTP_BLOCK_EXTERNAL', true);" >/srv/site/settings.php
	wp 'require ABSPATH . "wp-admin/includes/upgrade.php";
		foreach ($wpdb->tables("ms_global") as $name => $table) $wpdb->$name = $table;
		install_network();
		populate_network(1, "'$main'", get_option("admin_email"), "Campus");'
	echo "define('MULTISITE', true); define('SUBDOMAIN_INSTALL', false);
		define('DOMAIN_CURRENT_SITE', '$main'); define('PATH_CURRENT_SITE', '/');" >>/srv/site/settings.php
	wp "wpmu_create_blog('$main', '/two/', 'Two', 1); wpmu_create_blog('three.$main', '/', 'Three', 1);"
	mkdir -p $content/uploads/closed $content/mu-plugins $content/blogs.dir/2/files
	echo 'deny from all' >$content/uploads/closed/.htaccess
	touch $content/uploads/closed/a.zip $content/uploads/a.php $content/debug.log "$content/uploads/a b.png"
	touch $content/blogs.dir/2/files/old.png
	wp 'update_site_option("ms_files_rewriting", 1);'
	sleep 3 # PHP notices the settings
}

check_pages() {
	for site in $sites; do
		answers $1://$site/ '200 *'
		answers $1://$site/wp-login.php '200 *'
		answers $1://$site/wp-includes/css/buttons.css '200 text/css*'
		answers $1://$site/wp-content/uploads/a%20b.png '200 image/png*'
		answers $1://$site/wp-admin "301 * $1://$site/wp-admin/"
		answers $1://$site/wp-admin/ "302 * $1://$site/wp-login.php*"
		for private in wp-config.php wp-admin/install.php wp-content/debug.log wp-content/uploads/a.php \
			wp-content/uploads/closed/a.zip; do
			answers $1://$site/$private '403 *'
		done
	done
	answers $1://$main/two/files/old.png '200 image/png*'
}

publishes() {
	got=$(wp 'foreach ([1, 2, 3] as $site) { switch_to_blog($site); echo get_post_status(1), " "; }')
	[ "$got" = "$1 " ] || { echo "the posts are: $got; want $1"; exit 1; }
}

check_tasks() {
	wp 'foreach ([1, 2, 3] as $site) {
		switch_to_blog($site);
		$wpdb->update($wpdb->posts, ["post_status" => "future"], ["ID" => 1]);
		delete_transient("doing_cron");
		_set_cron_array([]);
		wp_schedule_single_event(1, "publish_future_post", [1]);
	}'
	echo '<?php get_current_blog_id() == 2 && broken();' >$content/mu-plugins/broken.php
	if as_php $timer >/dev/null 2>&1; then echo 'the timer hides a failure'; exit 1; fi
	rm $content/mu-plugins/broken.php
	publishes 'publish future publish'
	as_php $timer
	publishes 'publish publish publish'
}

check_https() {
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=blog -addext "subjectAltName=DNS:$main,DNS:*.$main" \
		-keyout /tmp/key -out /tmp/chain 2>/dev/null
	crm site https --certificate /tmp/chain --key /tmp/key
	for site in $sites; do
		answers "http://$site/wp-login.php?a=b%20c" "301 * https://$site/wp-login.php?a=b%20c"
	done
	wp 'echo get_blog_option(2, "home");' | grep -x https://$main/two
}
