{{template "begin" .}}
{{template "is mounted" .}}
for dir in {{words .added}}; do
	! mountpoint -q "$dir" || fail "$dir is on the storage by now"
done
{{template "copy in" .}}
