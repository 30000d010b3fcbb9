{{template "begin" .}}
mkdir -p "$(dirname {{.mark}})"
{{- if .keeps}}
{{- $source := .device}}{{$late := ",_netdev"}}
{{- if eq .storage_kind "disk"}}{{$source = "UUID=$uuid"}}{{$late = ""}}
drbdadm dstate {{.group}} | grep -q ^UpToDate || fail "the disk of {{.here}} is not up to date; see crm health"
uuid=$(blkid --probe --output value --match-tag UUID {{.device}})
{{- end}}
cat >{{.mark}}.fstab <<END
{{$source}} {{.mount}} {{.fstype}} {{.mount_options}}{{$late}},nofail 0 0
{{- range split .mounted}}
{{$.mount}}/files{{.}} {{.}} none bind{{$late}},nofail,x-systemd.requires-mounts-for={{$.mount}} 0 0
{{- end}}
END
{{- else}}
rm -f {{.mark}}.fstab
{{- end}}
{{- $all := .group}}{{if eq .storage_kind "disk"}}{{$all = print $all " " .prefix "disks"}}{{end}}
mark returned
trap 'crm resource start {{$all}} && mark data' EXIT
crm -w resource stop {{$all}}
! mountpoint -q {{.mount}} || fail "the storage of {{.name}} is still mounted; see crm explain {{.prefix}}data"
crm configure delete {{.ids}}
trap - EXIT
