# Rules that the kernel has not accepted are removed again, so that the profile still loads at the next boot.
mkdir -p "$(dirname {{.Profile.Local}})"
touch {{.Profile.Local}}
size=$(stat --dereference --format=%s {{.Profile.Local}})
trap 'exit 1' HUP INT TERM
trap 'truncate --size="$size" {{.Profile.Local}}' EXIT
cat >>{{.Profile.Local}} <<'END'

# Added by crm template {{.Names.Template}}.
{{.Rules}}
END
apparmor_parser --replace --skip-read-cache --write-cache {{.Profile.File}}
trap - EXIT
