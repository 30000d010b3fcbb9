if systemctl --quiet is-active nfs-server && [ -n "$(exportfs -s)" ]; then
	echo "this machine has NFS exports of its own (see exportfs -s); move them elsewhere, because the site needs the NFS server" >&2
	exit 1
fi
[ -d /run/systemd/system ] || exit 0
systemctl --quiet disable nfs-server
systemctl stop nfs-server
{{template "mask NFS"}}
systemctl daemon-reload
