{{template "begin" .}}
if [ -e {{.mark}}.fstab ]; then
{{- if eq .storage_kind "disk"}}
	if ! mountpoint -q {{.mount}}; then
		wipefs --quiet --all --types drbd {{.disk}}
		mount -t ext4 -o {{.mount_options}} {{.disk}} {{.mount}}
	fi
{{- end}}
	for unit in {{.taken}}; do
		dir=/etc/systemd/system/$(systemctl show --value --property=Id "$unit").d
		mkdir -p "$dir"
		printf '[Unit]\nRequiresMountsFor=%s\n' '{{words .mounted}}' >"$dir/storage.conf"
	done
	while read -r source dir rest; do
		grep -qsxF "$source $dir $rest" /etc/fstab || printf '\n%s\n' "$source $dir $rest" >>/etc/fstab
		mountpoint -q "$dir" || mount --target "$dir" 9>&-
	done <{{.mark}}.fstab
fi
{{- if eq .exports_any "yes"}}
mkdir -p /etc/exports.d
{
{{- range $dir := split .exports}}
	grep -qs '^{{$dir}}[[:space:]]' /etc/exports || echo '{{$dir}}{{range split $.clients}} {{.}}({{$.export_options}},fsid={{uuid $.name $dir "returned"}}){{end}}'
{{- end}}
} >/etc/exports.d/{{.name}}.exports
{{- end}}
