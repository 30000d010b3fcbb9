{{- if eq .storage_kind "disk"}}
if [ -e /etc/drbd.d/systole-{{.group}}.res ]; then
	[ ! -e /sys/block/drbd{{.minor}} ] || drbdadm down {{.group}}
	rm /etc/drbd.d/systole-{{.group}}.res
fi
{{- end}}
crm_attribute --node {{.here}} --name {{.attribute}} --delete
rm -f {{.answers}} {{.mark}} {{.mark}}.fstab
rmdir {{.mount}} 2>/dev/null || true
