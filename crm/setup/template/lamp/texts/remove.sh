[ ! -d /run/systemd/system ] || systemctl --quiet disable --now systole-site-renew.timer systole-site-cron.timer systole-site-backup.timer 2>/dev/null || true
install -d -m 700 {{.Dir}}
for file in {{words .Files}}; do
	[ -e "$file" ] || continue
	mkdir -p "{{.Dir}}${file%/*}"
	mv --backup=numbered "$file" "{{.Dir}}$file"
done
[ ! -d /run/systemd/system ] || systemctl daemon-reload
