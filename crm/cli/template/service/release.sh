{{- if eq .whole "true"}}
rm -f {{template "drop-ins" .}}
{{- end}}
{{template "unmask" .}}
{{- if .enabled}}
systemctl --quiet enable {{.enabled}}
{{- end}}
{{- if .started}}
# The daemon takes a moment to let the units start without its mounts.
for try in $(seq 60); do
	systemctl show --property=DropInPaths {{.started}} | grep -q systole-mounts || break
	sleep .5
done
for unit in {{.started}}; do
	systemctl start "$unit"
	systemctl is-active "$unit" || systemctl status --no-pager "$unit"
done
{{- end}}
