[ -d /run/systemd/system ] || exit 0
{{template "unmask NFS"}}
systemctl daemon-reload
