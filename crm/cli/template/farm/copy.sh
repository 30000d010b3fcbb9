set -f
crm cluster copy --yes --from {{.source}} --to {{.here}} {{.paths}}
set +f
missing=$(find -L {{.paths}} -type l -name '*.ini' -printf ' %f' 2>/dev/null | sed -E 's/ [0-9]+-/ /g; s/\.ini//g')
if [ -n "$missing" ]; then
	echo "{{.here}} lacks PHP modules that {{.source}} has:$missing; install their packages" >&2
	exit 1
fi
