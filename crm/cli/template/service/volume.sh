{{template "begin" .}}
{{- if eq .storage_kind "nfs"}}
{{template "mount" .}}
[ ! -e {{.mount}}/files ] || fail "{{.storage}} already has a directory named files; each service needs an export, or a subdirectory of one, to itself"
install -d -m 700 -o root {{.mount}}/incoming || fail "root cannot write to {{.storage}}; export it with rw and no_root_squash"
mark new
{{- else}}
{{- if eq .storage_kind "disk"}}
{{template "named by the mirror" .}}
{{- end}}
{{template "blank" .}}
mark new
mkfs.ext4 -q -T default -E nodiscard -U {{.uuid}} {{.disk}} {{.kibibytes}}k
{{- end}}
