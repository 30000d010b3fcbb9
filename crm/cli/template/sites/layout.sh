# Adds what /srv/site lacks besides the database.
umask 022
cd /srv/site
for link in $(find sessions opcache .htaccess settings.php -maxdepth 0 -type l ! -user root 2>/dev/null); do
	echo "/srv/site/$link is a symbolic link that root has not made; remove it" >&2
	exit 1
done
install -d -m 700 -o {{.web_user}} -g {{.web_user}} sessions opcache
{{- if not (mysql .database)}}
{{template "dbkey.sh"}}
{{- end}}
{{- if eq .app "own"}}
[ -e www ] || install -d -o {{.web_user}} -g {{.web_user}} www
if [ -z "$(ls -A {{.docroot}} 2>/dev/null)" ]; then
	setpriv --reuid="$(stat -Lc %u www)" --regid="$(stat -Lc %g www)" --clear-groups \
		sh -ec 'mkdir -p {{.docroot}}; echo "This site is not set up yet." >{{.docroot}}/index.php'
fi
{{- else}}
if [ ! -e wp-content ]; then
	rm -rf wp-content.new
	cp -RL {{.wordpress}}/wp-content wp-content.new
	mkdir -p wp-content.new/uploads
	chown -R {{.web_user}}: wp-content.new
	mv wp-content.new wp-content
fi
if [ ! -e .htaccess ]; then
	[ ! -e {{.wordpress}}/.htaccess ] || cp {{.wordpress}}/.htaccess .
	touch .htaccess
	chown {{.web_user}}: .htaccess
fi
if [ ! -e settings.php ]; then
	install -m 640 -g {{.web_user}} /dev/null settings.php
	printf '%s\n' '<?php' '// Your own settings, as you would write them in wp-config.php. Systole never changes this file.' \
		'// The database, the table prefix and the URL are parameters of the resource wordpress, and cannot be set here.' >settings.php
fi
{{- end}}
{{- if .farm}}
{{template "shared.sh" .}}
{{- end}}
