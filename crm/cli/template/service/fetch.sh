{{template "begin" .}}
crm -w resource start {{.group}}{{if eq .storage_kind "disk"}} {{.prefix}}disks{{end}}
if ! mountpoint -q {{.mount}}; then
	trap 'crm resource clear {{.group}}' EXIT
	crm -w resource move {{.group}} {{.here}}
fi
{{template "is mounted" .}}
