{{template "begin" .}}
# Only storage that the cluster has never used is filled again.
nodes=$(cibadmin --query --scope nodes)
if [ "$(cat {{.mark}})" != "new {{.disk}}" ] || echo "$nodes" | grep 'name="{{.attribute}}"' | grep -q 'value="origin"'; then
	fail "the storage of {{.name}} is in use by now"
fi
{{- if eq .storage_kind "disk"}}
modprobe drbd
[ ! -e /sys/block/drbd{{.minor}} ] || drbdadm down {{.group}}
{{- end}}
{{template "mount" .}}
rm -rf {{.mount}}/files
{{template "stop" .}}
{{template "copy in" .}}
umount {{.mount}}
{{- if eq .storage_kind "disk"}}
# The file system leaves room for DRBD's metadata. The cluster takes the mirror over as a secondary.
said=$(drbdadm create-md --force {{.group}} 2>&1) || fail "$said"
drbdadm up {{.group}}
drbdadm primary --force {{.group}}
{{- if .shrunk}}
drbdsetup resize {{.minor}} --size={{.shrunk}}K
{{- end}}
! command -v udevadm >/dev/null || udevadm settle --timeout=10 || true
drbdadm secondary {{.group}}
{{- end}}
