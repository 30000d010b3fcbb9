{{- if .Storage.IsMirrored}}
if [ -e /etc/drbd.d/systole-{{.Names.Group}}.res ]; then
	[ ! -e /sys/block/drbd{{.Storage.Minor}} ] || drbdadm down {{.Names.Group}}
	rm /etc/drbd.d/systole-{{.Names.Group}}.res
fi
{{- end}}
rm -f {{.Answers}} {{.Record}} {{.Volume.MarkFile}} {{.Volume.MarkFile}}.fstab
{{- if .Jobs}}
rm -f {{.RenewalHook}}
{{- end}}
rmdir {{.Volume.Mount}} 2>/dev/null || true
