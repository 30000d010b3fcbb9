{{if eq .Web "apache" -}}
a2enmod -q rewrite headers expires
{{if eq .App "wordpress" -}}
# On Debian, WordPress's .htaccess is a link to a file in /etc.
htaccess=$(readlink -m {{.WordPress}}/.htaccess)
[ "$htaccess" = /srv/site/.htaccess ] || ln --symbolic --backup --suffix=.orig /srv/site/.htaccess "$htaccess"
{{end -}}
{{end -}}
install -d -m 755 {{.Challenges}} /etc/systole/site
[ ! -d /run/systemd/system ] || systemctl --quiet enable --now systole-site-renew.timer systole-site-cron.timer{{if .HasBackups}} systole-site-backup.timer{{end}}
