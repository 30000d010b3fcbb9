set -f
crm cluster copy --yes --from {{.Source}} --to {{.Here}} {{.Paths}}
set +f
missing=$(find -L {{.Paths}} -type l -name '*.ini' -printf ' %f' 2>/dev/null | sed -E 's/ [0-9]+-/ /g; s/\.ini//g')
if [ -n "$missing" ]; then
	echo "{{.Here}} lacks PHP modules that {{.Source}} has:$missing; install their packages" >&2
	exit 1
fi
