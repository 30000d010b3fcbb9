# "systemctl disable" would also remove the link to a unit file in another directory.
for timer in {{words .Timers}}; do
	rm -f /etc/systemd/system/*.wants/"$timer"
done
systemctl daemon-reload
{{- if .IsStandby}}
[ -e {{.Volume.Mount}}/files ] || systemctl stop {{words .Timers}}
{{- end}}
