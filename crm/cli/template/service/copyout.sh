{{template "begin" .}}
{{template "is mounted" .}}
set -- {{words .dropped}}
trap 'for dir; do rm -rf "$dir.systole-new"; done' EXIT
for dir; do
	{{template "cp"}} -T "{{.mount}}/files$dir" "$dir.systole-new"
	sync --file-system "$dir.systole-new"
done
{{template "is mounted" .}}
for dir; do
	[ ! -e "$dir" ] || mv -T --backup=numbered "$dir" "$dir.before-{{.name}}"
	mv -T "$dir.systole-new" "$dir"
done
