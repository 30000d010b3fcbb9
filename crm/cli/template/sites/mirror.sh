{{define "named by the mirror" -}}
# An existing DRBD resource file is not overwritten.
if [ "$(drbdadm sh-ll-dev {{.group}})" != {{.disk}} ]; then
	echo "/etc/drbd.d/systole-{{.group}}.res does not name {{.disk}} for this machine; correct it there" >&2
	exit 1
fi
{{- end}}
{{- define "blank" -}}
# The plan may be out of date.
if blkid --probe --no-part-details {{.disk}} >&2 || [ $? != 2 ]; then
	echo "{{.disk}} is not blank" >&2
	exit 1
fi
{{- if eq (index . "fencing") "sbd"}}
if sbd -d {{.disk}} dump >/dev/null 2>&1; then
	echo "{{.disk}} is the sbd disk; the data needs a disk of its own" >&2
	exit 1
fi
{{- end}}
{{- end}}
{{- define "mark" -}}
mark() {
	mkdir -p "$(dirname {{.mark}})"
	echo "$1 {{.disk}}" >{{.mark}}.new
	sync {{.mark}}.new
	mv {{.mark}}.new {{.mark}}
	sync --file-system {{.mark}}
}
{{- end}}
{{- template "mark" .}}
{{template "named by the mirror" .}}
{{template "blank" .}}
mark mirror
drbdadm create-md --force {{.group}}
