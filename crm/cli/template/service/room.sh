{{template "begin" .}}
{{template "is mounted" .}}
for dir in {{words .dropped}}; do
	rm -rf "$dir.systole-new"
	mkdir -p "${dir%/*}/"
	echo "$(du -sk "{{.mount}}/files$dir" 2>/dev/null | cut -f 1) $(df -k --output=avail,target "${dir%/*}/" | tail -n 1)"
done | awk '(needed[$3] += $1) > $2 { printf "%s has %d MiB free, but needs %d MiB\n", $3, $2 / 1024, needed[$3] / 1024 + 1; exit 1 }' ||
	fail "make room there, or use --remove with --keep-storage"
