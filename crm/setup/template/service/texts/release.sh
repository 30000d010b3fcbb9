{{- if .RemoveDropIns}}
rm -f {{template "drop-ins" .}}
{{- end}}
{{template "unmask" .}}
{{- if .Enabled}}
systemctl --quiet enable {{words .Enabled}} || SYSTEMCTL_SKIP_SYSV=1 systemctl --quiet enable {{words .Enabled}}
{{- end}}
{{- if .Started}}
# The daemon takes a moment to let the units start without its mounts.
for try in $(seq 60); do
	systemctl show --property=DropInPaths {{words .Started}} | grep -q systole-mounts || break
	sleep .5
done
for unit in {{words .Started}}; do
	systemctl start "$unit"
	systemctl is-active "$unit" || systemctl status --no-pager "$unit"
done
{{- end}}
