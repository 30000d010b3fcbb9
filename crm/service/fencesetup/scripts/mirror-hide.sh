# CONF RESOURCE: lets only root read the file that defines a mirror, before a secret is written to it.
dump=$(drbdadm --config-file="$1" dump "$2")
chmod go= "$(printf '%s\n' "$dump" | sed -n 's/^# defined at \(.*\):[0-9]*$/\1/p')"
