umask 022
{{- if .Stopped}}
{{template "stop" .}}
{{- end}}
for unit in {{words .Taken}}; do
	if [ "$(systemctl is-enabled "$unit")" = enabled ]; then
		# Disabling also removes the link to a unit file in another directory.
		file=$(systemctl show --value --property=FragmentPath "$unit")
		target=$(readlink "$file" || true)
		# That also runs update-rc.d, which fails for an init script without start links.
		systemctl --quiet --no-reload disable "$unit" || SYSTEMCTL_SKIP_SYSV=1 systemctl --quiet --no-reload disable "$unit"
		[ -e "$file" ] || ln -s "$target" "$file"
	fi
done
rm -f {{template "drop-ins" .}}
{{- range .Members}}{{if .Umbrella}}
dir=/etc/systemd/system/$(systemctl show --value --property=Id {{.Unit}}).d
mkdir -p "$dir"
cat >"$dir/systole-{{$.Names.Attribute}}.conf" <<END
# Reloads and package upgrades go through the umbrella unit, and do nothing unless it is active.
[Unit]
Wants=$(systemctl show --value --property=Id {{.Umbrella}})
END
{{- end}}{{end}}
{{- if .Exports}}
{{template "mask NFS"}}
{{- end}}
systemctl daemon-reload
