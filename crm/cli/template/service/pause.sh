{{template "begin" .}}
crm -w resource meta {{.first}} set target-role Stopped
{{template "is mounted" .}}
for dir in {{words .mounted}}; do
	! mountpoint -q "$dir" || fail "{{.name}} has not stopped; see crm explain {{.first}}"
done
